"""The root chain: the master's state machines, and the blocks and topology that they write.

The epoch protocol is in `machine`, with `states`, `invariants`, `orders` (its messages), `epoch_plan`, `schedule`,
`shard_tracker` and `clock`. Operators' requests go to `rearrangement`, `rule_changes` and `live_spreading`.

Blocks are built in `blocks` and `genesis`, stored by `store`, `block_rows` and `gaps`, pruned by `retention`, and
replicated among masters by `root_log` and `log_replayer`. `directory` and `contract_filter` locate contracts.
`topology` places the shards, and `health`, `survival` and `disk_forecast` describe the processes.

The packages are `failover` (leaders), `load` (where calls run), `importing` (a follower's epochs), `signers` (who
may sign) and `members` (certificates).
"""
