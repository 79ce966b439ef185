"""Disks: LevelDB databases, the folders that hold them, and writes that survive a power cut.

leveldb         the store; `binding` imports its library
cursor, range_cache, short_rows, write_throttle    the store's lookups, scan cache, row compression and backpressure
write_log, recovery, manifest, records             crash safety, and LevelDB's file formats
checkpoint      copies of open databases, also for splits
pruning         background deletion and compaction
threads         work in threads, for which a database stays open
shard_folders   the folders of a slave's shards and copies
workspace       the temporary databases of a backup or a restore
durable         atomic and durable file operations
bounded         reads with size limits
watched         hot reload of files
faults, monitor    disk errors, free space and hanging disks
data_lock       the locks of a data directory
own_files       which files the node may delete
topology_file, last_backup    two small files of a data directory
open_files      the limit on file descriptors
"""
