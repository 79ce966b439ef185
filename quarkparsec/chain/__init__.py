"""The data types of a chain and the rules that need no state: transactions, receipts, blocks, fees and genesis.

transactions   transaction, chain_ids, impersonation; decoding: batch_decoding, usual_transactions,
               decoded_fields; signing: signer, envelopes
results        receipt, log, log_encoding
blocks         header, block, legs, commitments, signed; their order: serial_order, block_order
placement      creation, contract_keys, rows, live_spreading
fees           fees, load
rules          rules, rule_values, list_edits, revisions, fork, permissions/, members/
genesis/       genesis files, ours and those of other nodes
aliases/       module names of earlier releases
"""

__path__.append(f"{__path__[0]}/aliases")
