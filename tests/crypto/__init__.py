"""Mirrors `quarkparsec/crypto`."""

MARKERS = ("computing",)
