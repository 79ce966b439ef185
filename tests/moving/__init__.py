"""Tests of quarkparsec/moving."""

MARKERS = ("computing",)
