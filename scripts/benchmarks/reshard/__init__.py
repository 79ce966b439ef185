"""What it costs to double the shards of a cluster under load.

watching   when each root block was heard of
measuring  a cluster, a load, one doubling after the other
command    the command line
"""
