"""What the root machine itself needs to follow another cluster. `quarkparsec.following` has the rest, and a map.

role        whether this cluster produces blocks or follows, and how that changes
authority   who may sign which block; light clients, snap sync and audits share it
tenures     the tenure of this chain, and the highest that the cluster has seen
anchor      a block that the operator trusts, and that the chain must have
successor   whether a root block follows from its parent; audits share it
importer    a follower's epochs, which must give the producer's blocks
previews    gives the shards the next block while they execute this one
relay       passes excerpts of legs between a follower's shards
"""
