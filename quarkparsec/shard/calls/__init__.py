"""Read-only execution (calls, estimates, simulations and traces), isolated from the processes that make blocks.

A slave passes each query to a *sandbox*, a process that does nothing else. The sandbox executes and decodes, but only
the slave has the database open, so the sandbox requests every row that it needs from the slave. If a call needs an
account of another shard, the slave forwards the request. Calls can contain any code, so both sides are limited: a
sandbox has limited time and memory, and the slave spends only a fixed share of its time on each sandbox. Only small
calls run in the slave itself.

messages           the protocol between a slave and a sandbox
dispatch           selects the function that runs a query
execution          the context of a call; gas estimates and access lists
reconnaissance     finds the rows that a call needs from other shards, and fetches them in bulk
batch              runs the calls of one message, and prefetches their storage
spread_ahead       predicts and prefetches the words of spread contracts
small_calls        runs small calls in the slave, without a sandbox
simulation         eth_simulateV1
overriding         state overrides and block overrides
tracing            re-executes transactions, or runs a call, under a tracer
tracers/           geth's, Parity's and Otterscan's tracers
storage_range      debug_storageRangeAt
hash_order         the order of that method's results
cluster_state      the accounts of all shards as one state
state_reader       reads and prefetches the rows of any shard, for every call and trace
row_cache          caches those rows from block to block
transfer_parties   reconstructs the accounts of a transfer's sender and recipient, for tracers
referred_accounts  reconstructs accounts that were used through forwarding pointers, for tracers
tips               sums the tips that the coinbase has earned, but not yet received
past_epoch         the blocks and states of an epoch that is re-executed
past_shard         the state of a shard from before a split
remote_reader      reads the slave's database and other shards from the sandbox
fair_queue         decides which client's query runs next
"""
