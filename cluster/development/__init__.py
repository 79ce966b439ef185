"""A development chain in one process: `quarkparsec.development` with a disk, a clock and a gateway.

Its slaves are only names. The process answers for them, and keeps their shards in their folders. So gateways,
backups, audits and the operator's commands meet what they know from any cluster.
"""
