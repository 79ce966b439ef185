"""Waiting transactions through lost hosts, new leaders, moves and splits."""
