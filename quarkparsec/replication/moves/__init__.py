"""Moves shards from one slave to another while they work: the master's decisions, and both slaves' parts."""
