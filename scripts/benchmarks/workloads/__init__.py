"""The loads that only benchmarks send. The ordinary ones are those of the load test.

hot_spots, payouts, swaps  transactions that want the same accounts or slots
one_token, far_token       payments with a token that senders of other shards use
till, exchange             the contracts that they call
uniswap, uniswap_code      swaps with Uniswap's own contracts
applications               the loads that are compared with anvil
"""
