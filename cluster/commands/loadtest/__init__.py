"""A load generator for any Ethereum node.

home_shards  the home shard of each account
workload     the interface of a kind of load, and its fees
payments     the two kinds: transfers of ether, and of the ERC-20 token in token.sol
funding      creates contracts, and gives the senders money
token        the code and the call data of that token
signing      wallets, and signing on all cores
preparation  the plan of a test; funds the senders and signs everything before the measurement
session      one load test from beginning to end, with the check of all receipts and nonces
sending      sends a load, as signed transactions or as wallets
tracker      the state of every transaction that was sent
wallet_style the requests that a wallet makes around a transaction
plain_client a fast client for those many requests
report       the results, as a table or JSON
options      the options that the benchmarks share
command      the command line
"""
