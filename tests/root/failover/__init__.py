"""Tests of quarkparsec/root/failover."""
