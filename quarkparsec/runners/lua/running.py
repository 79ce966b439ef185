"""A running program, as the host's side sees it.

Lua counts the gas that the program uses, and settles it with the host at each visit. Between two visits it has an
*allowance*, which is small, so that the host can watch the time.

No exception passes through Lua, which would keep it, and all that it refers to. The `bridge` stores it instead, Lua
ends the program, and then it is raised again.
"""

from collections.abc import Callable
from typing import Any

from quarkparsec.limits import GAS_PER_DEADLINE_CHECK
from quarkparsec.runners.host import Host
from quarkparsec.runners.lua.failures import ProgramError
from quarkparsec.runners.lua.interface import Interface
from quarkparsec.runners.lua.prices import Prices
from quarkparsec.runners.lua.values import LuaValue


class Running:
    """What the functions of the library need to know about the program that has called them."""

    __slots__ = ("allowance", "host", "interface", "is_view", "make_table", "prices")

    def __init__(
        self,
        host: Host,
        interface: Interface,
        prices: Prices,
        make_table: Callable[[list[Any]], LuaValue],
        *,
        is_view: bool,
    ) -> None:
        self.host = host
        self.interface = interface
        self.prices = prices
        self.make_table = make_table
        self.is_view = is_view
        """Whether the function has promised to change nothing."""
        self.allowance = 0

    def check_may_change(self) -> None:
        """Raise ProgramError if the running function is a view function."""
        if self.is_view:
            raise ProgramError("a view function can't change anything")

    def settle(self, left: int) -> None:
        """Charge the gas that the program has used, given that `left` remains of its allowance. Raises OutOfGas."""
        used, self.allowance = self.allowance - left, left
        self.host.consume_gas(used)

    def allow(self) -> int:
        """Set and return the gas that the program may use before its next call to the host."""
        gas = self.host.gas
        self.allowance = gas if gas < GAS_PER_DEADLINE_CHECK else GAS_PER_DEADLINE_CHECK
        return self.allowance
