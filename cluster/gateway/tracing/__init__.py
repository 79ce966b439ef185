"""What a gateway finds by letting shards run their blocks again: traces, storage, and revert data."""
