"""Tests of the scripts, mostly without starting processes."""

MARKERS = ("slow",)
