"""A slave's process: runs shards, their replicas and their txpools, and answers queries about them.

process             the process: its connections, and the dispatch of messages
topology_gate       delays the master's messages until the topology before them is durable
shard_registry      the topology, and the shards that this slave leads
replicas            opens, closes, copies and deletes databases
open_shard          what leader_shard and secondary_shard share: a database, and the requests that use it
first_state         builds the genesis state
lane_links          the connections to the other slaves
txpool_driver       replication of txpools; its files are journal_file and crash_file, written by file_writer
transaction_lookup  finds a transaction in the local shards
calls               calls and traces; sandbox and sandbox_process run them in other processes
moves               this slave's part in moves
shard_copy          state sync: fetches a shard, which snapshots serves and verification checks
background/         scrubbing and pruning
searching/          the history index
"""
