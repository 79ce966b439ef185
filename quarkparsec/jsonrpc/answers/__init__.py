"""The typed answers of the qp_ and admin_ methods, shared by the gateway, `rpc.discover` and the commands.

views/ fills them in. Blocks, transactions, receipts and rules stay plain JSON, with their schemas in schemas/.
"""
