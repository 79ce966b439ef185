"""Finds the operations that take longest for the same gas.

loops      a loop for each opcode and precompiled contract, with the worst arguments
programs   the same for contracts in Lua: each operation, library function and kind of source
command    runs and times the loops
"""
