"""Compares a development chain with hardhat's node and anvil."""
