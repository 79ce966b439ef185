"""Lane 2: transactions that need several shards. Each runs in one shard, on copies of what it locks in the others.

The way of a transaction that lane 1 has deferred:

    the sender's shard     the executing shard                                 each lender

    submitter ─ Submit ─→  batcher    chooses a batch; the `broker` locks ──→  participant   grants, with copies
                           decider    runs each `task` on that `loan`     ←──
                           batcher    commits what the batch has changed  ──→  participant   adopts the changes
    submitter ←─ answer ─  batcher    says which weren't executed, and why

Lane 1 has chosen the executing shard, by what similar calls have written (`lanes.routes`). The `learner` corrects
such routes, and the hints, after a run.

Every shard plays all these roles at once, and `lane` passes the messages between them. A transaction that batches
can't finish goes to `turn` instead of the batcher, and runs on a `fetching_loan`.

Nobody knows beforehand what a transaction needs. Four things find that out, in this order. They change how often it
runs, never its result:

1. *Hints* (`hints`), before the first run. The batch also locks what the sender's last calls of the function needed.
2. *Formulas* (`hints`), also before the first run. They predict the slots of a spread contract from the sender and
   the arguments. If a run lacks such a slot, a later run records what it hashes, and the formulas follow from that.
3. *Stale copies* (`state.missing`), during a run, also in lane 1. A run that lacks something goes on with what this
   shard has last seen of it, and so finds nearly everything at once. That is a *miss*: the run is undone, and the
   next batch locks what it has found.
4. *A turn* (`turn`), in a later epoch, after too many misses or delays (`shard.candidate`). It locks all shards, so
   nothing changes while `turn_run` fetches what is lacking: all at once, key by key, or in pages (`paging`).

The parts share three records: the `Task` of a transaction, the block's `draft`, and the shard's `Hints`, which alone
outlast the round. Everything else passes between them as arguments and results.
"""
