"""Tests of quarkparsec/replication/placement."""

MARKERS = ("computing",)
