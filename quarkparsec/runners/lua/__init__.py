"""Contracts in Lua: a machine beside the EVM. docs/how-to/lua.md is for those who write them.

`run` executes a call or a creation whose code begins with `PREFIX`. It uses nothing but its host.

    machine       which function of a contract runs, and what its caller sees
    script        a contract's source, translated once by the parts in translation/
    interface     functions, events and errors; abi has the types of their values
    library       what programs can use by name: storage, calls, events and more
    values        numbers with 256 bits in Lua; arithmetic, conversion
    prices        what everything costs
"""

from quarkparsec.runners.lua.machine import PREFIX, check, deployable, run

__all__ = ["PREFIX", "check", "deployable", "run"]
