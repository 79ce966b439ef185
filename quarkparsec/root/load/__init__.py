"""Load balancing: the master measures what calls cost, and decides where they run (`wire.routing`).

heat      the shards' tallies, summed up and fading
cores     how many cores the slaves can have
balancer  the routes of an epoch, from those two
minute    the tallies of the last minute, for people to look at
advice    what limits the chain, and whether more slaves would help
"""
