"""Tests of quarkparsec/queries."""
