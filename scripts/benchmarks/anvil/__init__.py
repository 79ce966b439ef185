"""Compares single requests on a cluster with anvil, foundry's development node in Rust, and with another commit.

program      installs and runs anvil
loads        the loads that all nodes get, and the clients that send them
command      the command line and the tables
"""
