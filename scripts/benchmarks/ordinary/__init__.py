"""Ordinary loads: users and contracts have random addresses, and the node is told nothing about the calls.

A dapp is deployed by transactions, with the defaults. The contracts of a best case stand in the genesis file.

loads       all loads, and the transactions of the best cases
allocation  the accounts and contracts of a best case's genesis file
dapps       the transactions of the dapps, whose own contracts are in dapps.sol
deployed    a dapp on a chain of `new-genesis`
keys        the users' real keys
abi         encodes calls
uniswap     Uniswap's code, and the calls of its router
safes       the code and the calls of Safes
"""
