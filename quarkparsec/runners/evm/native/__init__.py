"""The native interpreter: Python writes it as LLVM IR, and llvmlite turns that into machine code once.

The machine code writes nothing but an *arena*, one piece of memory with all frames of a transaction and a cache of
the state. It runs until an instruction needs something that isn't there, and returns to Python. The *host* does that
instruction on the journal, with the plain interpreter's own functions, and lets the machine go on. Machine code never
calls Python, so no exception has to pass through it. Of Python's objects, it reads only the bytes of codes and their
jump destinations.

Both interpreters give the same results, errors and accessed keys. The plain one is the oracle in tests.

layout       where things are in an arena, and what host and machine tell each other
arena        the memory itself, between guard pages
analyses     codes as the machine needs them, and their cache
state_cache  keeps the arena's cache and write buffer in step with the journal
host         runs a frame, and does what the machine asks for

opcodes      what each instruction does, a line each
machine      the loop around them: gas, stack, memory
accesses     storage, accounts, calls and logs, on the cache
routines     Keccak, division, powers, and the search for jump destinations
writer       Python's operators on values of LLVM
compiler     from IR to machine code, and from there into the process
"""
