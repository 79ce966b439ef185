"""Tests of cluster/metrics."""
