"""Ordinary loads: users and contracts have random addresses, and the node is told nothing about the calls.

A dapp is deployed by transactions, with the defaults. The contracts of a best case stand in the genesis file.

loads       all loads, and the transactions of the best cases
allocation  the accounts and contracts of a best case's genesis file
dapps       the transactions of the dapps, whose own contracts are in dapps.sol
deployed    a dapp on a chain of `new-genesis`
keys        the users' real keys
flood       keeps a backlog on a node, and counts what it commits
real_run    a flood on a new cluster of real processes, or on anvil
"""
