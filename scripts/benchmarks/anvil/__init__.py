"""Compares the node with anvil, foundry's development node in Rust, under the same loads.

anvil   finds or installs anvil, and runs it
rounds  lets both nodes take turns with each load
"""
