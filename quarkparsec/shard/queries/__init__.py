"""The typed queries that a gateway can send to a shard. To add one, write a class and list it in `table.QUERIES`.

The class defines the whole query: its fields, how the shard answers it (`handle`), and how the caller decodes the
response (`read`). The gateway finds the right shard and slave for any query. Names of classes and fields are part of
the wire format.

query         the base classes
table         the registry of all queries, and their encoding
shard         the data from which a shard answers
accounts      balances, nonces, code, storage and proofs
multi_get     all small reads of a gateway at once
blocks        blocks, transactions and receipts
receipt_json  receipts and logs, rendered as JSON
pool          the txpool
activity      block samples and balance sums, for monitoring
network       block bodies for followers, and state for snap sync
state_pages   the pages of that state
"""
