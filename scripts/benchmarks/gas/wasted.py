"""Loops for which compiling is wasted: code that is dropped as soon as it is hot, or is slow to compile."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from benchmarks.assembler import assemble, push
from benchmarks.gas.loops import PROGRAM, PROGRAMS, Loop, loop
from quarkparsec.runners.evm.jit.program import HOT_TURNS

_JUST_HOT: Final = HOT_TURNS + 1


def wasted() -> Iterator[Loop]:
    """All of them."""
    loads = "PUSH0 " + "MLOAD " * 126
    exits = ("CALLER " + "NOT " * 7) * 15 + "CALLVALUE PUSH0 JUMPI " * 40
    yield _in_turn("codes that run once", loads, turns=1)
    yield _in_turn("just hot, cheap instructions", "JUMPDEST " * 127)
    yield _in_turn("just hot, long source", loads)
    yield _in_turn("just hot, many exits", exits)
    yield _in_turn("just hot, many segments", "CALLER " * 15 + "GAS POP " * 56)
    yield _in_turn("just hot, a chain of jumps", _chain_of_jumps(300))
    yield _in_turn("hot by failing at once", loads, gas="0")
    last = f"{_JUST_HOT} DUP7 MOD {HOT_TURNS} EQ GAS MUL"
    yield _in_turn("24 KB, hot by calls without gas", "PUSH0 " + "MLOAD " * 24_000, gas=last)
    for name in ("SWAP16", "DUP16 POP"):
        yield loop(
            f"compiling: {name} between other instructions", f"{name} TLOAD", "0 " * 17, 100
        )


def _chain_of_jumps(count: int) -> str:
    """Each jump leads to the next one, so every entry has a long way before it."""
    first, size = 260, 5  # from 256 on, every destination takes two bytes
    jumps = [f"{first + size * number} JUMP JUMPDEST" for number in range(count)]
    return " ".join(["JUMPDEST"] * 256 + jumps)


def _in_turn(name: str, body: str, turns: int = _JUST_HOT, gas: str = "GAS") -> Loop:
    """Call each of more codes than a process remembers `turns` times."""
    code = assemble(f"{body} STOP")
    callee = f"{turns} DUP6 DIV {PROGRAMS - 1} AND 0x{PROGRAM.hex()} ADD"
    calling = loop(
        f"compiling: {name}", f"0 0 0 0 {callee} {gas} STATICCALL POP 1 ADD", "0", size=1
    )
    return calling._replace(program=lambda number: code + push(number))
