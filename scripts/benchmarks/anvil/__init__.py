"""Compares a cluster with anvil, foundry's development node in Rust, and with a cluster of another commit.

program      installs and runs anvil
loads        what the nodes get
command      the command line and the tables
"""
