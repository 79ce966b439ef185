"""Kernels: batches of work in a small typed subset of Python, which LLVM turns into machine code.

A kernel lives beside its subject, such as `trie.forest`. This package is what all of them need. The same source runs
as plain Python where LLVM is missing, and in a debugger (docs/internals/kernels.md).

subset       what a kernel may use, and its records
buffers      records for output, RLP and MessagePack
running      lends out a kernel's memory, and calls its machine code if that is loaded

compiler     translates functions and statements
expressions  translates expressions, with their checks
writer       Python's operators on values of LLVM
keccak       Keccak-256, written with them
llvm         from IR to machine code, and from there into the process
"""
