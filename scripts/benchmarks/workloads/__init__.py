"""The loads that only benchmarks send. The ordinary ones are those of the load test.

hot_spots, payouts         transactions that contend for the same accounts or slots
one_token                  transfers of a token that senders of other shards use
uniswap, uniswap_code      swaps with Uniswap's own contracts
separate_pairs, safes      independent children of one factory
deploying                  creates contracts in chosen shards
applications               the loads that are compared with anvil
"""
