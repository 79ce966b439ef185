"""Tests of quarkparsec/audit, with databases that were tampered with."""

MARKERS = ("computing",)
