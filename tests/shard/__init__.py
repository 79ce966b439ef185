"""Tests of quarkparsec/shard."""

MARKERS = ("computing",)
