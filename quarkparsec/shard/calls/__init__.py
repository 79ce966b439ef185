"""Read-only execution (calls, estimates, simulations and traces), kept apart from the processes that make blocks.

A slave gives each query to a *sandbox*, a process that does nothing else. The sandbox executes and decodes, but only
the slave has the database open, so the sandbox asks it for every row that it needs. If a call needs an account of
another shard, the slave asks that shard. Calls can contain any code, so both sides are limited: a sandbox has limited
time and memory, and the slave spends only a fixed share of its time on each sandbox. Only small calls run in
the slave itself.

messages       what a slave and a sandbox send to each other
dispatch       which function runs a query
execution      the scene of a call; estimates and access lists
scouting       finds what a call needs of other shards, and fetches it at once
batch          answers the calls of a message
spread_ahead   predicts the words of spread contracts that a call reads
small_calls    answers small calls without a sandbox
simulation     answers eth_simulateV1
overriding     what a call assumes about accounts and its block
tracing        runs transactions again, and shows their course with one of tracers/
storage_range  lists a contract's storage before a transaction
hash_order     the order of that list
cluster_state  the accounts of all shards as one state
state_reader   the rows of any shard, for every call and trace; fetches ahead
row_cache      what a process keeps of those rows from block to block
transfer_parties, referred_accounts   what a tracer shows of other shards' accounts
tips           the tips that a tracer shows the coinbase to have
past_epoch     the blocks and the states of an epoch that runs again
past_shard     the state of a shard from before a split
remote_reader  reads the slave's database and other shards from the sandbox, and limits the slave's time for that
fair_queue     which client's query runs next
"""
