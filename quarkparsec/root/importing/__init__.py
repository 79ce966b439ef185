"""How a follower's master imports the producer's blocks. `quarkparsec.network` fetches them.

importer    a follower's epochs, which must reproduce the producer's blocks
successor   whether a root block follows from its parent; audits share it
relay       passes excerpts of legs between a follower's shards
"""
