"""A discrete-event simulation of asyncio processes, each with a core of its own. It knows nothing of the node.

world    the virtual time, and which process runs next
speed    measures how fast this machine is at the moment
"""
