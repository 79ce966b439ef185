"""Random programs for another machine than the EVM (`tests.runners.python_machine`), which use rows.

A program is a list of steps, two bytes each: what to do, and with which account. Each step changes a sum, which is
stored, logged and returned, so that any difference shows.
"""

from collections.abc import Callable
from typing import Final

from hypothesis import strategies as st

from quarkparsec.runners.evm.faults import Revert
from quarkparsec.runners.host import Host
from quarkparsec.types import Recipient
from tests.reshard.scenery import CONTRACTS, POOR, RICH
from tests.runners.python_machine import program, slot

STEPS_MAX: Final = 6
CALL_GAS: Final = 90_000

Step = Callable[[Host, Recipient, int], int]
"""Gets an account and the sum so far, and returns a number."""


def _load(host: Host, who: Recipient, _: int) -> int:
    return host.load_row(who, slot(1))


def _store(host: Host, who: Recipient, total: int) -> int:
    host.store_row(who, slot(1), total % 1_000)
    return 1


def _clear(host: Host, who: Recipient, _: int) -> int:
    host.store_row(who, slot(1), 0)
    return 2


def _credit(host: Host, who: Recipient, total: int) -> int:
    host.credit_row(who, slot(1), total % 5)
    return 3


def _count(host: Host, _: Recipient, total: int) -> int:
    host.store(slot(0), host.load(slot(0)) + total % 3)
    return host.load(slot(0))


def _balance(host: Host, who: Recipient, _: int) -> int:
    return host.balance(who)


def _call(host: Host, who: Recipient, total: int) -> int:
    answer = host.call(who, b"", value=total % 2, gas=CALL_GAS)
    return int.from_bytes(answer.output[:32], "big") + answer.succeeded


def _look(host: Host, who: Recipient, _: int) -> int:
    answer = host.call(who, b"", gas=CALL_GAS, is_static=True)
    return int.from_bytes(answer.output[:32], "big") + answer.succeeded


def _fail(host: Host, _: Recipient, total: int) -> int:
    if total % 4 == 3:
        host.output = total.to_bytes(32, "big")
        raise Revert
    return 4


STEPS: Final[tuple[Step, ...]] = (
    _load,
    _store,
    _clear,
    _credit,
    _count,
    _balance,
    _call,
    _look,
    _fail,
)


@program
def _steps(host: Host) -> None:
    accounts = (host.caller, host.origin, host.contract, *RICH, *POOR, *CONTRACTS)
    steps, total = host.code.partition(b":")[2], host.value + 1
    for what, who in zip(steps[::2], steps[1::2], strict=True):
        total = (31 * total + STEPS[what](host, accounts[who], total)) % 2**256
    host.output = total.to_bytes(32, "big")
    host.store(slot(3), total)
    host.log((), host.output)


ACCOUNTS: Final = 3 + len(RICH) + len(POOR) + len(CONTRACTS)

steps = st.tuples(st.integers(0, len(STEPS) - 1), st.integers(0, ACCOUNTS - 1)).map(bytes)


def row_programs() -> st.SearchStrategy[bytes]:
    """The code of a contract."""
    return st.lists(steps, min_size=1, max_size=STEPS_MAX).map(
        lambda some: _steps + b":" + b"".join(some)
    )
