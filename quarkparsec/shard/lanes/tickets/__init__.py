"""Lane 2: transactions that need several shards. Each runs in one shard, on copies of what it locks in the others.

The way of a transaction that lane 1 has deferred:

    the sender's shard     the executing shard                                 each lender

    submitter ─ Submit ─→  batcher    forms a batch; the `broker` locks   ──→  participant   grants, with copies
                           decider    runs each `task` on that `loan`     ←──
                           batcher    commits what the batch has changed  ──→  participant   adopts the changes
    submitter ←─ answer ─  batcher    says which weren't executed, and why

The executing shard is that of the transaction's contract. In a busy epoch, most calls run by `sums` before this.

Every shard plays all these roles at once, and `lane` passes the messages between them. A transaction that batches
can't finish goes to `escalation` instead of the batcher, and runs on a `fetching_loan`.

Nobody knows beforehand what a transaction needs. Four things find that out, in this order. They change how often it
runs, never its result:

1. *The predictor* (`lanes.predictor`), before the first run. The batch also locks what follows from the call's
   sender and data.
2. *The `scout`*, also before the first run, for calls of known `factories`. It finds the new contracts' addresses, by
   formulas or by runs on a scratch copy of the state.
3. *Stale copies* (`state.missing`), during a run, also in lane 1. A run that lacks something continues with what this
   shard has last seen of it, and so finds nearly everything at once. That is a *miss*: the run is undone, and the
   next batch locks what it has found.
4. *Lock escalation* (`escalation`), in a later epoch, after too many misses (`shard.candidate`). It locks all shards,
   so nothing changes while `escalated_run` fetches what is lacking: all at once, key by key, or in pages
   (`state.paging`).

The parts share four records: the `Task` of a transaction, the block's `draft`, the round's `worklist`, and the
shard's `caches`, which alone outlast the round. Everything else passes between them as arguments and results.
"""
