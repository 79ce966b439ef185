"""Runs a whole cluster in one thread, from a seed: with virtual time, a faulty network and disks that lose data."""

MARKERS = ("slow", "computing")
