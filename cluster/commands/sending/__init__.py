"""`quarkparsec send`: sends one transaction, ordinary or native, and waits for its receipt.

`command` is the command, `arguments` has its value types, and `node_queries` has the queries that the load test
shares.
"""
