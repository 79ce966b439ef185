"""Tests of quarkparsec/shard/checks."""
