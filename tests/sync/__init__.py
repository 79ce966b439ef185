"""Tests of quarkparsec/sync."""

MARKERS = ("computing",)
