"""Queries that a gateway can ask a shard. To add one, write a class and list it in `table.QUERIES`.

The class defines the whole query: its fields, how the shard answers it (`handle`), and how the caller reads the
answer (`read`). The gateway finds the right shard and slave for any query.
"""
