"""The decisions of a gateway: which shard a transaction goes to, and how to find it later."""
