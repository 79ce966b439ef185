"""A master's part in certifying blocks. `chain.members` says what is signed.

certificates   the certificates that a root chain has stored
pool           the attestations that wait for a threshold
certifier      combines attestations into certificates, and finds members that lag or equivocate
attester       decides which blocks this cluster's own members sign
landmarks      the members' certificate of what a pruned chain keeps, for snap sync
answers        what gateways and light clients are told

`network.attestation_exchange` takes attestations to other clusters. Nothing here delays a block.
"""
