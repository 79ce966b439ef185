"""Mirrors `quarkparsec/root/load`."""
