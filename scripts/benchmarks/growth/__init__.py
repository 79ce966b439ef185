"""What gets more expensive as a chain grows.

pipeline  one shard that runs blocks, without pool and network
accounts  a transfer in a small and in a large state
command   a transfer with few and with many shards; a start with many blocks; the command line
"""
