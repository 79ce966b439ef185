"""Tests of quarkparsec/waiting. Those with faults are in tests/simulation/test_waiting.py."""
