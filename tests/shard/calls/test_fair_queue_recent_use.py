"""The recent use of clients is remembered for a while, for a limited number of them."""

import pytest

from quarkparsec.limits import CALL_USE_HALF_LIFE_MS
from quarkparsec.shard.calls import fair_queue
from quarkparsec.shard.calls.fair_queue import RecentUse


def test_use_adds_up_and_decays_by_halves() -> None:
    use = RecentUse()
    assert use.of("a", 0) == 0
    use.add("a", 100, 0)
    assert use.of("a", CALL_USE_HALF_LIFE_MS) == 50
    use.add("a", 30, CALL_USE_HALF_LIFE_MS)
    assert use.of("a", 2 * CALL_USE_HALF_LIFE_MS) == 40
    assert use.of("b", 0) == 0


def test_the_client_with_the_least_use_is_forgotten_first(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fair_queue, "CALLERS_KNOWN_MAX", 2)
    use = RecentUse()
    for client, used_ms in {"a": 2, "b": 1, "c": 3}.items():
        use.add(client, used_ms, 0)
    assert [use.of(client, 0) for client in "abc"] == [2, 0, 3]
