"""The load: the master decides where calls run, and says what limits the chain.

leg_plan      which shards execute which calls of an epoch
minute        the load statistics of the last minute
gateways      for how long the gateways were saturated
fullness      when a block counts as full, and how soon the next may follow
divisibility  whether a load would divide among more slaves
advice        what limits the chain, and whether more slaves would help
"""
