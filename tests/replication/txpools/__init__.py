"""Tests of quarkparsec/replication/txpools. Those with faults are in tests/simulation/test_waiting.py."""
