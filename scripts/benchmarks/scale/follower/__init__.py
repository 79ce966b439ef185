"""How fast a follower catches up in the model, beside its producer.

catching_up  a virtual follower imports the chain that a run of the model has left
model        one such import, in a process of its own
command      `scripts/bench scale-follower`
"""
