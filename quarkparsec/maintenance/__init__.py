"""Offline operations on a whole stored chain, outside the epochs of a running cluster.

audit/       checks every hash, every root and the supply; restores, rewinds and exports
backups/     continuous backups: what is stored, what expires, and how it is restored
migration/   converts the data of release 505ee707 to the current format
"""
