"""Tests of quarkparsec/replication/state_sync."""

MARKERS = ("computing",)
