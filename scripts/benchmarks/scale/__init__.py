"""What more slaves gain, by the CPU time of the busiest one.

routers  independent contracts that share a router or a factory
spread   one token, spread and unspread
"""
