"""Mirrors quarkparsec/trie."""

MARKERS = ("computing",)
