"""Explicit-state model checking: every order of the steps of one shard's real machines, in small scopes."""
