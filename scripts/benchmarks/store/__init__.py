"""LevelDB beside RocksDB, on the reads and writes of real blocks.

recording  what a shard asks of its store
rocks      RocksDB with the checks and the memory of our LevelDB
replaying  the same requests to both, in turn
command    the command line and the tables
"""
