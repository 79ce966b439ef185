"""The lanes of one epoch in one shard, in order.

    0  sweep      rewrites some of the entries that a split has left behind: `legs`
    1  in_shard   executes transactions that need no other shard
    2  sums       executes the calls of a busy epoch in all shards at once, without locks
       tickets    executes the other transactions that need several shards, under locks
    3  transfers  sends money to other shards
    4  credits    receives money from other shards, and the epoch's tips: `legs`

The `lane_router` decides which lane a transaction takes. The `predictor` guesses what a call uses, and `tallies`
counts what it has cost. All lanes write to the `draft` of a block, and keep the transactions that aren't in it yet in
a `worklist`. An `open_round` has everything that the lanes work on, and `run` runs them in their order.

`opening` has what a block builds on, `block_time` its time budgets, and `frame_keys` the keys that its transactions
must run under. `caches` and the `quarantine`, which isolates transactions that make rounds fail, outlast a round.

While a contract is being spread, lanes 3 and 4 also copy or clear some of its slots: `live_spreading`.
"""
