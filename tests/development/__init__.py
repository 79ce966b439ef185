"""Tests of quarkparsec/development."""
