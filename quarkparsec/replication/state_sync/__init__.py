"""State sync: brings a copy of a shard up to date, by replaying the blocks that it lacks."""
