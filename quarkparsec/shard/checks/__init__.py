"""Checks of blocks that were made elsewhere. Audits and followers share them.

legs        the shards' blocks of an epoch agree about the transactions between them
loans       borrowed copies match their lenders' state, and write sets match the execution
excerpts    what a shard must see of the others' legs for those checks
importing   a follower's shard, or an audit, executes the producer's block with both of these checks
import_jobs the jobs in which a follower's shard does that, and recovers senders ahead
"""
