"""A development chain in one process: `quarkparsec.development` with a disk, a clock and a gateway.

Its slaves are only names. The process answers for them, and keeps their shards in their folders. So gateways,
backups, audits and the operator's commands see the same interfaces as on any cluster.

process  the master's process, and the bus ports for further gateways
service  answers the gateways' messages
disks    the databases, in folders or in memory
"""
