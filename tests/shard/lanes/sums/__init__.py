"""Calls between shards that run by sums."""
