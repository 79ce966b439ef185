"""The launchers' flags: their table, and how each is remembered or not.

table       all flags, with their lifetimes and their fields in cluster.json
flags       turns the table into click options
checks      validates their values
changes     writes remembered flags into the configuration, with `access_options` and `backup_options`
kept_ports  a follower's remembered ports
"""
