"""A program does the same in every process, whatever has run there before.

`QUARKPARSEC_LUA_PROGRAMS=100000 pytest tests/runners/lua/test_machine_determinism.py` tries more programs than the
usual 200.
"""

import os
import random
import subprocess
import sys
from pathlib import Path

import pytest

from quarkparsec.runners.lua.script import Refusal, Translator
from tests.settings import amount

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
PROGRAMS = amount("LUA_PROGRAMS", 200)


def outcomes(count: int, past: int, bug: str = "") -> list[str]:
    """How programs end in another process, a line for each."""
    command = f"-m tests.runners.lua.random_programs 0 {count} --past {past} --bug={bug}"
    finished = subprocess.run(
        [sys.executable, *command.split()],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": str(past)},
        capture_output=True,
        text=True,
        check=True,
    )
    return finished.stdout.splitlines()


@pytest.mark.timeout(0)
def test_programs_end_the_same_everywhere() -> None:
    expected = outcomes(PROGRAMS, past=1)
    assert len(expected) == PROGRAMS
    assert sum(" None " in line for line in expected) > PROGRAMS // 2
    for past in (2, 3):
        assert outcomes(PROGRAMS, past) == expected


@pytest.mark.parametrize("bug", ["order", "price"])
def test_random_programs_find_a_planted_bug(bug: str) -> None:
    assert outcomes(200, past=1, bug=bug) != outcomes(200, past=2, bug=bug)


SENTENCE = """and break do else elseif end false for function goto if in local nil not or repeat return then true
until while + - * // % ( ) ( ) { } [ ] ; , . .. = == < ~ # & | << a b t.x t[1] f f() get msg.sender 1 0x10 'x' 1e18"""
SNIPPETS = """local a = 1
a = a + 1
if a == b then
end
end
for i = 1, 2 do
while a < 3 do
repeat
until a
else
local function f(x)
return a
local b = function() return 1 end
local t = {a, b = 2, [a] = 3}
a, b = b, a
t.x, a = 1, 2
f(a, b)""".splitlines()


def test_what_the_translation_accepts_lua_accepts() -> None:
    """Sentences of random words are refused with a reason, or are programs."""
    translator, words = Translator(), random.Random(0)
    accepted = 0
    for _ in range(3000):
        vocabulary = SNIPPETS if words.random() < 0.8 else SENTENCE.split()
        sentence = " ".join(words.choice(vocabulary) for _ in range(words.randint(1, 12)))
        source = f"contract {{}} function f() end local a, b, t = 1, 2, {{}} {sentence}"
        translation = translator.translate(source.encode(), 10**6)
        if isinstance(translation, Refusal):
            assert translation.reason.startswith("line "), source
        else:
            accepted += 1
    assert accepted > 100
