"""Tests of scripts/benchmarks/growth."""
