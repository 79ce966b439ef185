"""Compares a cluster with anvil, foundry's development node in Rust, and with a cluster of another commit.

program      installs and runs anvil
loads        what the nodes get
lone_client  clients that wait for each answer
command      the command line and the tables
"""
