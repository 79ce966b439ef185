"""The machines that run contracts beside the EVM. The first bytes of a contract's code choose its machine.

All prefixes begin with 0xEF. Ethereum reserves this byte (EIP-3541), so no EVM contract begins with it, and neither
`ef00` nor `ef01`, which Ethereum uses itself, may be the beginning of a prefix.

Init code begins with the same prefix as the code that it deploys. So only a machine itself can create contracts for
it, and may rely on whatever it checks then.
"""

from collections.abc import Callable
from typing import Final

from quarkparsec.runners import lua
from quarkparsec.runners.host import Host

PREFIX_BYTES: Final = 4

CALL_GAS_MIN: Final = 400
"""The gas below which a call of any machine fails before it has done anything. It is the cost of an empty Lua
program."""

Machine = Callable[[Host], None]
"""Runs a call or a creation, and sets the host's output; for a creation, that is the new code. Raises VMError."""

MACHINES: Final[dict[bytes, Machine]] = {lua.PREFIX: lua.run}


def machine_of(code: bytes) -> Machine | None:
    """Return the machine for some code or init code; None for the EVM."""
    return MACHINES.get(code[:PREFIX_BYTES])
