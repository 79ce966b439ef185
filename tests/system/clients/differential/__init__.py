"""Sends the same random requests to hardhat's node and to a development chain."""
