"""Mirrors `quarkparsec/chain`."""

MARKERS = ("computing",)
