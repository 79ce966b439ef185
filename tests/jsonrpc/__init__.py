"""JSON-RPC against a development chain in memory, or against a stub where such a chain can't set the scene."""
