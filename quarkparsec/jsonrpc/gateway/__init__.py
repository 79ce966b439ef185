"""The decisions of a gateway: which shard a transaction goes to, and how to find it later.

admission          admission control, with backpressure on batches
routing            a transaction's shard, and the shard key of its frames
resubmission       sends a transaction again if its txpool may have lost it
search             finds a transaction by its hash
pointers           a distributed hash table from the latest transactions to their shards
call_scheduling    start-time fair queueing of calls
filter_store       the filters that all gateways share
history_account    the history contract (EIP-2935), derived from root blocks
solidity_metadata  finds the sources that a contract's code names
"""
