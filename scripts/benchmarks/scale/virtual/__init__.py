"""A discrete-event simulation of asyncio processes, each with a core of its own. It knows nothing of the node.

world    the virtual time and the scheduler, with event loops, thread pools and connections
speed    the cost constants, and a meter of this machine's speed
"""
