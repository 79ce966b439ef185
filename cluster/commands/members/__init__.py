"""The command and the options for a chain with members.

`add_key` is the command. `options` edits the list of members, `approving` reads and writes proposals and signatures,
and `consequences` explains what a change means for the members.
"""
