"""Compares the node with other projects' tests and EVMs."""

MARKERS = ("slow",)
