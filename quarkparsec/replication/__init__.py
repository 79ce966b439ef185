"""Primary-secondary replication of a shard. A block is sealed once a quorum of the replicas has it on disk."""
