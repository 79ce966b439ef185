"""What gets more expensive as a chain grows.

accounts  a transfer in a small and in a large state
clusters  a transfer with few and with many shards; a start with many blocks
command   the command line and the tables
"""
