"""Replays of committed blocks on the shards, for traces, storage ranges and revert data."""
