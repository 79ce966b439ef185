"""The load: the master decides where calls run, and says what limits the chain.

leg_plan  which shards execute which calls of an epoch
cores     how many cores the slaves can have
minute    the tallies of the last minute, for people to look at
advice    what limits the chain, and whether more slaves would help
"""
