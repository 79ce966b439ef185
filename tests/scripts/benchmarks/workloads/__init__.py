"""Tests of scripts/benchmarks/workloads."""
