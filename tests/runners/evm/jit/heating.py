"""Sets when code is compiled: on its first run, soon after, or never."""

from __future__ import annotations

import pytest

from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.jit import program
from quarkparsec.runners.evm.jit.program import Programs

AT_ONCE = 0
SOON = 2
NEVER = 2**62


def heat(monkeypatch: pytest.MonkeyPatch, turns: int) -> None:
    """Compile an entry after this many turns from now on, whatever it costs, and forget all known codes."""
    monkeypatch.setattr(program, "HOT_TURNS", turns)
    monkeypatch.setattr(program, "THRIFT", 0)
    for fork, rules in RULES.items():
        monkeypatch.setitem(RULES, fork, rules._replace(programs=Programs(rules.instructions)))
