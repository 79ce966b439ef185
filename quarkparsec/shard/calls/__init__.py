"""Read-only execution (calls, estimates, simulations and traces), isolated from the processes that make blocks.

A gateway runs *light* calls itself, on rows that it fetches from the shards. All other queries go to a slave.

A slave passes each query to a *sandbox*, a process that does nothing else. The sandbox executes and decodes, but only
the slave has the database open, so the sandbox requests every row that it needs from the slave. If a call needs an
account of another shard, the slave forwards the request. Calls can contain any code, so both sides are limited: a
sandbox has limited time and memory, and the slave spends only a fixed share of its time on each sandbox.

light_calls        runs a call in a gateway, and finds out whether it is heavy
block_rows         the rows that a gateway has of one block, and its guesses for the others
messages           the protocol between a slave and a sandbox
dispatch           selects the function that runs a query
execution          the context of a call; gas estimates and access lists
reconnaissance     finds the rows that a call needs from other shards, and fetches them in bulk
simulation         eth_simulateV1
overriding         state overrides and block overrides
tracing            re-executes transactions, or runs a call, under a tracer
tracers/           geth's, Parity's and Otterscan's tracers
storage_range      debug_storageRangeAt
hash_order         the order of that method's results
cluster_state      the accounts of all shards as one state
state_reader       reads, prefetches and keeps the rows of any shard, for a sandbox
transfer_parties   reconstructs the accounts of a transfer's sender and recipient, for tracers
referred_accounts  reconstructs accounts that were used through forwarding pointers, for tracers
tips               sums the tips that the coinbase has earned, but not yet received
past_epoch         the blocks and states of an epoch that is re-executed
past_shard         the state of a shard from before a split
remote_reader      reads the slave's database and other shards from the sandbox
fair_queue         decides which client's query runs next
"""
