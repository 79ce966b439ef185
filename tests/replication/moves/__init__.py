"""Tests of quarkparsec/replication/moves."""

MARKERS = ("computing",)
