"""A shard's txpool (mempool): which transactions it admits, drops when it is full, and offers to a block."""
