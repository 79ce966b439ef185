"""Attacks on the ports of a running cluster, and checks that they do no harm."""
