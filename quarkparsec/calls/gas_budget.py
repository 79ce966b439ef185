"""Runs a call on a small budget of gas, with the result that it has with all its gas, or not at all.

Gas bounds time and memory, so such a run needs no sandbox. Code can notice that it has less gas in two ways: a frame
runs out of it, or GAS reads it. Either ends the run with OverBudget. GAS just before a call is harmless: it only
says "all of it".

Creations, precompiled contracts and other machines end the run, too. Some load libraries when they are first used,
or are very slow on a fallback.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, NoReturn

from quarkparsec.errors import QuarkparsecError
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.faults import OutOfGas, VMError
from quarkparsec.runners.evm.forks import rules_in
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.interpreter import run_call
from quarkparsec.runners.evm.rules import Precompile, Rules
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.types import Recipient

BUDGET_GAS: Final = 100_000
"""Enough for about 40 cold words. The slowest code takes some milliseconds for it."""

DEPTH_MAX: Final = 8
"""Nested calls. Each takes room on the stack of the thread."""

CODE_BYTES_MAX: Final = 24_576
"""Ethereum's limit. Searching a longer code for GAS would take more time than the budget."""

SEARCHED_CODES_MAX: Final = 256
"""Codes of which it is remembered whether they read the gas: 6 MB."""

_PUSHES: Final = re.compile(
    b"|".join(rb"\x%02x.{%d}" % (0x5F + size, size) for size in range(1, 33)), re.DOTALL
)
_UNREACHABLE: Final = re.compile(rb"[\x00\x56\xf3\xfd\xfe][^\x5b]*")
"""From STOP, JUMP, RETURN, REVERT or INVALID to the next JUMPDEST. Compilers put texts and hashes there."""
_GAS_WITHOUT_CALL: Final = re.compile(rb"\x5a(?![\xf1\xf2\xf4\xfa])")


class OverBudget(QuarkparsecError):
    """A call needs a sandbox."""


def on_budget(block: BlockContext) -> Rules:
    """The rules of a block, for runs that may raise OverBudget."""
    return rules_in(block)._replace(
        run_call=_run_call, run_watched_call=_run_native_call, run_creation=_refuse
    )


def _run_call(frame: Frame, precompile: Precompile | None, *, pays: bool) -> VMError | None:
    code = frame.code
    if (
        precompile
        or frame.msg.depth > DEPTH_MAX
        or len(code) > CODE_BYTES_MAX
        or _may_read_gas(code)
    ):
        raise OverBudget
    withheld = max(frame.gas - BUDGET_GAS, 0)
    frame.gas -= withheld
    frame.floor = max(frame.floor - withheld, 0)
    fault = run_call(frame, None, pays=pays)
    if isinstance(fault, OutOfGas):
        raise OverBudget
    frame.gas += withheld
    return fault


def _run_native_call(
    opcode: int, _own: Recipient, _to: Recipient, callee: Frame, precompile: Precompile | None
) -> VMError | None:
    if callee.msg.value:  # the machine hasn't checked that the caller has it
        raise OverBudget
    return _run_call(callee, precompile, pays=opcode in (op.CALL, op.STATICCALL))


def _refuse(_: Frame) -> NoReturn:
    raise OverBudget


@lru_cache(maxsize=SEARCHED_CODES_MAX)
def _may_read_gas(code: bytes) -> bool:
    if code and code[0] == RESERVED_BYTE:
        return True
    opcodes = _UNREACHABLE.sub(b"\x00", _PUSHES.sub(b"\x5f", code))
    return _GAS_WITHOUT_CALL.search(opcodes) is not None
