"""Compares single requests on a cluster with anvil, foundry's development node in Rust, and with another commit.

program      installs and runs anvil
loads        the loads that all nodes get, and the clients that send them
applications deploys dapps on a running node
calls        a lone client's reads of dapps, also during a flood
libraries    users of viem and ethers
command      the command line and the tables
"""
