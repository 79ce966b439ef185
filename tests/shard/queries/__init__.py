"""Tests of quarkparsec/shard/queries."""
