"""Primary-secondary replication of a shard. A block is sealed once a quorum of the replicas has it on disk.

leader, secondary  the two sides of the replication, which a write `stream` connects
lifecycle          when a replica leads, follows, catches up or is copied
state_sync/        brings a copy of a shard up to date
txpools/           the replication of waiting transactions, and poison detection
moves/             moves a replica to another slave
placement/         where replicas, leaders, masters and etcd members should be
"""
