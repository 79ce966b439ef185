"""Tests of quarkparsec/broker."""

MARKERS = ("computing",)
