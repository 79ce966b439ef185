"""Tests of cluster/commands/loadtest."""
