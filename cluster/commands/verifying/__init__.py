"""`quarkparsec verify`, a light client: `verify` is the command, and `proofs` checks Merkle proofs."""
