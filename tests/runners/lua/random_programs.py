"""Random programs, and a process that runs them.

    python -m tests.runners.lua.random_programs 0 200 --past 7 [--bug order]

prints a line for each program: how it has ended, the gas, and a hash of its output, storage and events. The past is
a seed for the order of the programs, and for other programs that run before them in the same runtimes. A bug is
planted to show that the lines tell.
"""

import argparse
import random
import sys
from collections.abc import Callable, Sequence
from typing import Any, Final

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.lua import bridge
from quarkparsec.runners.lua.running import Running
from tests.runners.lua.small_world import SmallWorld

GAS: Final = 400_000
KEYS: Final = (
    "a",
    "b",
    "key",
    "x1",
    "x2",
    "zz",
    "long key that Lua keeps in another way than the short ones",
)

TEMPLATE: Final = """contract {{
  "function f(uint256 a, string s) returns (string)",
  "function g(uint256 a) returns (uint256)",
  "event E(uint256 indexed a, string s)",
}}
local calls = 0
local function text(t)
  local all = "" .. #t
  for k, v in pairs(t) do all = all .. " " .. k .. "=" .. (type(v) == "table" and "t" or tostring(v)) end
  return all
end
function g(a) calls = calls + 1 return a // 3 + calls end
function f(n1, s1)
  local n2, n3, s2, t1, t2 = {numbers}, "", {{}}, {{{items}}}
  {body}
  return n1 .. " " .. n2 .. " " .. n3 .. s1 .. s2 .. text(t1) .. text(t2)
end"""


class ProgramWriter:
    """Writes one program. Most of its values have the right types."""

    def __init__(self, seed: int) -> None:
        self._random: Final = random.Random(seed)
        self._depth = 0

    def program(self) -> str:
        items = ", ".join(self._literal() for _ in range(self._random.randint(0, 5)))
        body = self._block(self._random.randint(4, 14))
        return TEMPLATE.format(
            numbers=f"{self._literal()}, {self._literal()}", items=items, body=body
        )

    def _one_of(self, *makers: Callable[[], str]) -> str:
        """Something deep is made of something flat."""
        self._depth += 1
        made = makers[0]() if self._depth > 4 else self._random.choice(makers)()
        self._depth -= 1
        return made

    def _literal(self) -> str:
        bits = self._random.choice([3, 3, 8, 31, 62, 64, 100, 200])
        return str(self._random.getrandbits(bits))

    def _variable(self) -> str:
        return self._random.choice(["n1", "n2", "n3"])

    def _table(self) -> str:
        return self._random.choice(["t1", "t2"])

    def _key(self) -> str:
        if self._random.random() < 0.5:
            return str(self._random.randint(1, 6))
        return self._random.choice(
            [f"'{self._random.choice(KEYS)}'", self._variable(), str(2**80)]
        )

    def _number(self) -> str:
        return self._one_of(
            self._literal,
            self._variable,
            lambda: f"#{self._table()}",
            lambda: f"({self._number()} {self._random.choice('+++-*%&|~')} {self._number()})",
            lambda: f"({self._number()} // {self._random.randint(1, 9)})",
            lambda: f"get({self._key()})",
            lambda: f"g({self._number()})",
            lambda: f"call(this, 'g(uint256) returns (uint256)', {self._number()})",
        )

    def _string(self) -> str:
        return self._one_of(
            lambda: f"'{self._random.choice(KEYS)}'",
            lambda: self._random.choice(["s1", "s2"]),
            lambda: f"({self._string()} .. {self._number()})",
            lambda: f"string.sub({self._string()}, {self._random.randint(-5, 5)})",
            lambda: f"text({self._table()})",
        )

    def _condition(self) -> str:
        return self._one_of(
            lambda: (
                f"{self._number()} {self._random.choice(['<', '<=', '==', '~=', '>'])} {self._number()}"
            ),
            lambda: f"{self._string()} < {self._string()}",
            lambda: f"{self._table()}[{self._key()}] == nil",
            lambda: f"not ({self._condition()})",
            lambda: (
                f"({self._condition()} {self._random.choice(['and', 'or'])} {self._condition()})"
            ),
        )

    def _block(self, statements: int) -> str:
        return " ".join(self._statement() for _ in range(statements))

    def _statement(self) -> str:
        table = self._table()
        inner = self._random.randint(1, 3)
        return self._one_of(
            lambda: f"{table}[{self._key()}] = {self._number()}",
            lambda: f"{table}[{self._key()}] = nil",
            lambda: f"{self._variable()} = {self._number()}",
            lambda: f"{self._random.choice(['s1', 's2'])} = {self._string()}",
            lambda: f"table.insert({table}, {self._number()})",
            lambda: f"table.remove({table})",
            lambda: f"table.sort({table})",
            lambda: f"put({self._key()}, {self._number()})",
            lambda: f"emit('E', {self._number()}, {self._string()})",
            lambda: (
                f"if {self._condition()} then {self._block(inner)} else {self._block(inner)} end"
            ),
            lambda: f"for i = 1, {self._random.randint(1, 9)} do {self._block(inner)} end",
            lambda: f"for k, v in pairs({table}) do s2 = s2 .. k {self._block(inner)} end",
            lambda: f"for i, v in ipairs({table}) do n2 = n2 ~ i end",
            lambda: f"{table} = {{{self._number()}, x1 = {self._number()}, [{self._key()}] = 1}}",
            lambda: f"{table}.a = {{{table}}}",
        )


def outcome_line(seed: int) -> str:
    """Run a program, and say how it has ended."""
    world = SmallWorld()
    created = world.deploy(ProgramWriter(seed).program())
    result = created
    if created.error is None:
        result = world.call("f(uint256,string)", seed * 2**60, b"start", gas=GAS)
    seen = repr((result.output, sorted(world.state.words.items()), world.state.logs))
    return f"{seed} {result.error} {result.gas_used} {keccak(seen.encode()).hex()}"


def plant(bug: str) -> None:
    """Break the machine in one place."""
    if bug == "order":  # `pairs` visits keys in the order of Lua's tables
        bridge._sort = lambda running, keys: running.make_table([*range(1, len(keys) + 1)])
    elif bug == "price":  # what has run before changes the price
        settle, runs = Running.settle, [0]

        def settle_more(running: Any, left: int) -> None:
            runs[0] += 1
            settle(running, left)
            running.host.consume_gas(runs[0] % 50 == 0)

        Running.settle = settle_more  # type: ignore[method-assign, assignment]


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("first", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--past", type=int, default=0)
    parser.add_argument("--bug", default="")
    options = parser.parse_args(arguments)
    plant(options.bug)
    past = random.Random(options.past)
    seeds = list(range(options.first, options.first + options.count))
    past.shuffle(seeds)
    lines = []
    for seed in seeds:
        if past.random() < 0.2:
            outcome_line(1_000_000_000 + past.getrandbits(20))
        lines.append(outcome_line(seed))
    sys.stdout.write("\n".join(sorted(lines, key=lambda line: int(line.split()[0]))) + "\n")


if __name__ == "__main__":
    main(sys.argv[1:])
