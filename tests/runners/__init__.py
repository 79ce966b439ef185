"""Tests of quarkparsec/runners."""

MARKERS = ("computing",)
