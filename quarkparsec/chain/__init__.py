"""The data types of a chain and the rules that need no state: transactions, receipts, blocks, fees and genesis.

Transactions: transaction, chain_ids, impersonation. Decoding: batch_decoding, usual_transactions, decoded_fields.
Signing: signer, envelopes.
Results: receipt, log, log_encoding.
Blocks: header, block, legs, commitments, signed. The order in them: serial_order, block_order.
Where contracts live: creation, contract_keys, rows, live_spreading.
Fees: fees, load.
Rules: rules, rule_values, list_edits, revisions, fork, permissions/, members/.

genesis/       genesis files, ours and those of other nodes
aliases/       module names of earlier releases
"""

__path__.append(f"{__path__[0]}/aliases")
