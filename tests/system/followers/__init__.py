"""Clusters of real processes that follow each other."""
