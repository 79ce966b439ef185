"""Tests of quarkparsec/root."""

MARKERS = ("computing",)
