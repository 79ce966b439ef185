"""Tests of quarkparsec/root/clock."""
