"""Searches over many blocks, from the gateway's side. It merges the pages of all shards (`quarkparsec.shard.index`).

deadline    the time for a search, and a range that it would have been enough for
logs        eth_getLogs
involved    the blocks with transactions of some accounts, in order
history     a page of an account's transactions
calls       trace_filter
accounts    the transaction with a nonce, or the one that has created a contract
"""
