"""Arrivals: each is told once, as long as somebody asks."""

import pytest

from quarkparsec.limits import ARRIVALS_AFTER_START_MS, ARRIVALS_MS
from quarkparsec.shard.txpool import arrivals as arrivals_module
from quarkparsec.shard.txpool.arrivals import Arrivals
from quarkparsec.types import Recipient, ShardId, ShardKey
from quarkparsec.wire.queries import Submission

SENDER = Recipient(b"s" * 20)


def accepted(*raws: bytes) -> list[Submission]:
    return [Submission(ShardId(0), raw, SENDER, ShardKey(0), False) for raw in raws]


def raws(arrivals: Arrivals, now_ms: int, after: int) -> list[bytes]:
    return [each.raw for each in arrivals.after(now_ms, after).arrivals]


def test_each_arrival_is_told_once_even_within_the_same_millisecond() -> None:
    arrivals = Arrivals(0)
    first = arrivals.after(5, None)
    assert first.arrivals == []
    arrivals.note(5, accepted(b"1", b"2"))
    second = arrivals.after(5, first.last)
    assert [each.raw for each in second.arrivals] == [b"1", b"2"]
    arrivals.note(5, accepted(b"3"))
    assert raws(arrivals, 5, second.last) == [b"3"]
    assert raws(arrivals, 5, first.last) == [b"1", b"2", b"3"]


def test_nothing_is_remembered_unless_somebody_has_asked_lately() -> None:
    arrivals = Arrivals(-ARRIVALS_AFTER_START_MS)
    arrivals.note(1, accepted(b"1"))
    assert raws(arrivals, 1, 0) == []
    arrivals.note(1 + ARRIVALS_MS, accepted(b"2"))
    arrivals.note(2 + ARRIVALS_MS, accepted(b"3"))
    assert raws(arrivals, 2 + ARRIVALS_MS, 0) == []


def test_after_a_restart_nothing_is_missed_before_the_first_request() -> None:
    before, after = Arrivals(0), Arrivals(6)
    last = before.after(5, None).last
    after.note(6, accepted(b"1"))
    assert raws(after, 6, last) == [b"1"]


def test_the_oldest_arrivals_make_room(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(arrivals_module, "ARRIVALS_BYTES_MAX", 2_000)
    arrivals = Arrivals(0)
    arrivals.after(1, None)
    for raw in (b"1" * 700, b"2" * 700, b"3" * 700):
        arrivals.note(1, accepted(raw))
    assert raws(arrivals, 1, 0) == [b"2" * 700, b"3" * 700]
