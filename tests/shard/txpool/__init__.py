"""Tests of quarkparsec/shard/txpool."""
