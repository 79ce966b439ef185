"""Tests of whole systems: real processes, started and used as operators and clients do."""

MARKERS = ("slow",)
