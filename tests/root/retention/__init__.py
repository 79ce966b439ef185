"""Tests of quarkparsec/root/retention."""
