"""Continuous backups of real clusters, and restores from them."""
