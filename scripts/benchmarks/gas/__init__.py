"""Gas isn't time: what takes longest for the same gas.

loops      a loop for each opcode and precompiled contract, with the worst arguments
programs   the same for contracts in Lua: each operation, library function and kind of source
command    the command line
"""
