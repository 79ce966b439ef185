"""Backups: a whole chain up to one root block in one file, and new clusters that continue from there.

`backup` and `restore` are the commands, and `backup_file` is the format. `fetching` copies a cluster's databases,
through `bus_client` if it runs, and `salvaging` copies those of a surviving host. `unpacking` turns a backup into
verified databases. `continuous` writes and reads continuous backups.
"""
