"""Mirrors `quarkparsec/codec`."""

MARKERS = ("computing",)
