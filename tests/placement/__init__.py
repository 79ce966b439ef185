"""Tests of quarkparsec/placement."""

MARKERS = ("computing",)
