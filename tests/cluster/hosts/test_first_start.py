"""A host without data waits for the others, for a limited time."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from rich.console import Console

from cluster.bus.identity import load_identity
from cluster.hosts import first_start
from quarkparsec.errors import Rejected


@pytest.mark.parametrize(("late_s", "starts"), [(0, True), (30, True), (31, False)])
def test_a_host_starts_if_the_others_come_within_half_a_minute(made, monkeypatch, late_s, starts):
    slept = []
    clock = SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append)
    monkeypatch.setattr(first_start, "time", clock)
    monkeypatch.setattr(first_start, "has_root_log", lambda _: sum(slept) >= late_s)
    identity = load_identity(made.config)
    identity = identity._replace(config=replace(identity.config, for_restore=True))
    with nullcontext() if starts else pytest.raises(Rejected, match="has restored nothing"):
        first_start.check_begins_no_second_chain(Console(), made, identity)
    assert sum(slept) == min(late_s, 30)
