"""The command `quarkparsec verify`, a light client."""
