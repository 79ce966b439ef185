"""The native interpreter: Python writes it as LLVM IR, and llvmlite turns that into machine code once.

The *machine* runs a frame's code in an *arena*, one piece of memory with all frames of a transaction. An instruction
that uses the state is left to the *host*, a kernel (`quarkparsec.kernels`) with a table of the block's
words. Only what that table lacks is a *request* to Python, which answers from the journal. Machine code never calls
Python, so no exception has to pass through it. Of Python's objects, it reads only the bytes of codes and their jump
destinations.

Both interpreters give the same results, errors and accessed keys. The plain one is the oracle in tests.

interpreter  runs a frame of Python's in a host
trials       runs unsigned calls in a host, without a journal
requests     answers the host from the journal
flushing     keeps the host's table and the journal in step
analyses     codes as the machine needs them, and their cache
layout       where things are in an arena

host         storage, accounts, logs, calls and failures
batches      the same for many calls in a row
trial_host   the same for one unsigned call, whose lowest gas limit it finds
table        the host's slots and codes
events       what the host has changed, and how that is undone

opcodes      what each instruction does, a line each
machine      the loop around them: gas, stack, memory
routines     division, powers, and the search for jump destinations
compiler     from the machine's IR into the process
"""
