"""The blocks of a shard: how they are built, stored and replayed.

building       from the lanes' draft to a header; genesis builds block 0
sealed_record  what a shard makes durable before it votes
rows, store    the layout in the database, and reading it; recent keeps the last blocks in memory
inclusion      where a block's transactions stand in their root block
replay         executes a block again
splitting      what a split writes into both halves
expiry         the pruning of old blocks, states and saved tries
rewinding      takes a database back to an earlier block
"""
