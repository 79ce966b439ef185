"""Mirrors `quarkparsec/jsonrpc/pubsub`."""
