"""Who may sign a chain's blocks, and whether this cluster is among the signers.

authority   who may sign which block; light clients, snap sync and audits share it
role        whether this cluster produces blocks or follows, and how that changes
tenures     the tenure of this chain, and the highest that the cluster has seen
anchor      a block that the operator trusts, and that the chain must have
"""
