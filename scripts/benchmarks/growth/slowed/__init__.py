"""Slowed time: every process gets 1/N of a core, and its clocks run N times slower, so it seems to have a whole core.

Sockets, threads, LevelDB and the garbage collector stay real. It needs neither root nor a change of the node.

clocks     replaces the clocks and timers in a process of the node
governor   holds processes to their share of a core
machine    prepares a copy of the node's code for slowed time, and begins that time
"""
