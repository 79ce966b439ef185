"""Tests of quarkparsec/maintenance/audit, with databases that were tampered with."""

MARKERS = ("computing",)
