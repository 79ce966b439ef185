"""Ordinary loads: users, tokens and pairs have random addresses, and every payee is new.

They begin with a genesis file, so the node knows nothing about them when the first transaction comes.

loads       the loads, and their transactions
allocation  the accounts and contracts of the genesis file
keys        the users' real keys
flood       keeps a backlog on a cluster, and counts what it commits
real_run    a flood on a new cluster of real processes
"""
