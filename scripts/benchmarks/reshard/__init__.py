"""What it costs to double the shards of a cluster under load.

watching   records when each root block arrives
measuring  doubles the shards under load, and computes the gaps between root blocks
command    the command line
"""
