"""Tests of quarkparsec/sync."""
