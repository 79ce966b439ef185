"""The deterministic core of QuarkParsec: every rule of the node, as pure functions and state machines.

Nothing in this package touches a socket, a file, a clock, a thread, the environment or a source of randomness. Time
and randomness come in as arguments, and side effects go out as return values, which the package `cluster` carries
out.
"""
