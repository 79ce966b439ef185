"""`scripts/bench growth`: what real processes commit on more slaves, beside one busy shard.

command    the options, and the runs that follow from them
setting    one run: its load, its processes, and how many clients keep them busy
running    carries out a run
nodes      starts a run's cluster as a user would, with its followers, or anvil
clients    the processes that send the load: in batches, singly, or as wallets
watching   takes a sample at every block, until the rate has settled and has been counted
counting   the figures that follow from the samples
tables     what the command prints
slowed     lets a small machine run many processes as if each had a core
"""
