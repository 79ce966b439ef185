"""A master's part in certifying blocks. `chain.members` says what is signed.

certificates   the certificates that a root chain has stored
pool           the attestations that wait for a threshold
certifier      makes certificates of them, and finds members that lag or lie
attester       decides which blocks this cluster's own members sign
landmarks      the members' certificate of what a pruned chain keeps, for snap sync
answers        what gateways and light clients are told

`network.attestation_exchange` takes attestations to other clusters. Nothing here delays a block.
"""
