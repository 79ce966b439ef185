"""A load generator for any Ethereum node.

home_shards  the home shard of each account
workload     what a kind of load has to say
payments     the two kinds: transfers of ether, and of the ERC-20 token in token.sol
funding      creates contracts, and gives the senders money
preparation  all of the above, and the signatures, before the measurement
session      one load test from beginning to end, with the check of all receipts and nonces
command      the command line
"""
