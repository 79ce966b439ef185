"""Contracts in Lua: a machine beside the EVM. docs/how-to/lua.md is for those who write them.

`run` executes a call or a creation whose code begins with `PREFIX`. It uses nothing but its host.

    machine       which function of a contract runs, and what its caller sees
    script        a contract's source, translated once by the parts in translation/
    interface     functions, events and errors; abi has the types of their values
    library       what programs can use by name: storage, calls, events and more
    values        numbers with 256 bits in Lua; arithmetic, conversion
    prices        what everything costs
    running       a running program and its gas allowance
    bridge        the callbacks through which Lua calls Python
    parts         loads the .lua files into a sandboxed runtime
    spares        a pool of idle runtimes
    failures      errors of programs, and their revert data
"""

from quarkparsec.runners.lua.machine import PREFIX, check, deployable, run

__all__ = ["PREFIX", "check", "deployable", "run"]
