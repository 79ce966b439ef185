"""A load generator for any Ethereum node.

plan         what one load test sends, and how
placement    the home shard of each account
workload     what a kind of load has to say
payments     the two kinds: transfers of ether, and of the ERC-20 token in token.sol
funding      creates contracts, and gives the senders money
preparation  all of the above, and the signatures, before the measurement
sending      sends with many concurrent requests, or single transactions that measure the latency
following    follows the blocks until they hold every transaction
session      one load test from beginning to end, with the check of all receipts and nonces
command      the command line
"""
