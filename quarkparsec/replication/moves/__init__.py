"""Moves shards from one slave to another while they work: the master's decisions, and the target slave's part."""
