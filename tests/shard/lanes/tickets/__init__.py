"""Tests of quarkparsec/shard/lanes/tickets."""
