"""A master's process: drives the epochs, keeps the root chain, and moves shards between slaves.

process                the process, which alternates between standby and leading
standby                follows the root log, and takes over when no master leads
leading                the leading master: its connections, and the dispatch of messages
consensus/             leader election, the root log and the roster in etcd
root_reads             answers queries about the root chain
contract_filter_cache  the Bloom filter of the directory, for gateways
rule_orders            upgrades, and changes of the rules
timekeeping            reads the clocks
health                 the status of all processes; loss_monitor watches packet loss, and upkeep adds its own report
addresses              slaves whose address or zone has changed
shard_failover         promotes replicas
moves, splits          move and split shards
autopilot              carries out the autopilot's steps, with control_plane and spreading
backup_supervisor      runs the continuous backup
used_place             the note that the backup has begun
existing_chain         keeps a master without data from beginning a second chain
copy_stamp             detects a database that was restored from a file backup
"""
