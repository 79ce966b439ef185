"""The programs do what their names say, and cover the library."""

import pytest
from benchmarks.gas.loops import STOPS, Loop
from benchmarks.gas.programs import programs

from quarkparsec.runners.lua import PREFIX, check
from quarkparsec.runners.lua.library import SERVICES
from quarkparsec.runners.lua.prices import PRICES
from tests.runners.lua.small_world import BOB, SmallWorld

PROGRAMS = {loop.name: loop for loop in programs()}
FAILING = ("Lua: failing", "Lua: a mistake")


def code_of(loop: Loop) -> bytes:
    assert loop.program is not None
    return loop.program(0)


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_runs_to_its_end(name: str) -> None:
    code = code_of(PROGRAMS[name])
    check(code.removeprefix(PREFIX))
    world = SmallWorld()
    world.state.codes[BOB] = code
    world.state.codes[STOPS] = PREFIX + b"contract { 'fallback()' } function fallback() end"
    result = world.run(code, b"", BOB)
    assert result.error == ("Revert" if name.startswith(FAILING) else None), result


def test_everything_that_the_host_does_is_in_a_program() -> None:
    text = b" ".join(map(code_of, PROGRAMS.values()))
    for name in SERVICES.keys() | PRICES.library.keys():
        assert f"{name}(".encode() in text, name
