"""The answers of the qp_ and admin_ methods. A gateway writes them, `rpc.discover` describes them, commands read
them.

views/ fills them in. Blocks, transactions, receipts and rules stay plain JSON, with their schemas in schemas/.
"""
