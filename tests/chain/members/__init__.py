"""Mirrors `quarkparsec/chain/members`."""
