"""All short sequences of what a thief can do who has every key that has ever produced, and one member of four.

blocks    the chain, and what those keys can sign
master    a real master on a chain of empty blocks, which needs no shard
live      the steps against running clusters, and the members' way out
joining   the lies to snap sync, a restore and a light client
"""
