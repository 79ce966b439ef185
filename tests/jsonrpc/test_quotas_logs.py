"""The limits on the results of a search for logs."""

from __future__ import annotations

import pytest

from quarkparsec.errors import TooManyResults, Unavailable
from quarkparsec.jsonrpc.quotas import LogResults
from quarkparsec.operator_limits import DEFAULT_LIMITS


def roomy(size_bytes: int) -> bool:
    return True


def test_a_search_may_find_so_many_logs_in_all_shards_together() -> None:
    results = LogResults(roomy, DEFAULT_LIMITS)
    results.add(DEFAULT_LIMITS.log_count - 1, 0)
    results.add(1, DEFAULT_LIMITS.log_bytes)
    with pytest.raises(TooManyResults, match="query returned more than 10000 results"):
        results.add(1, 0)


def test_a_search_may_find_so_many_bytes() -> None:
    results = LogResults(roomy, DEFAULT_LIMITS)
    results.add(1, DEFAULT_LIMITS.log_bytes)
    words = "response size should not greater than 10000000 bytes"
    with pytest.raises(TooManyResults, match=words):
        results.add(1, 1)


def test_a_search_ends_when_there_is_no_budget_for_what_it_finds() -> None:
    results = LogResults(lambda size: size < 10, DEFAULT_LIMITS)
    results.add(1, 9)
    with pytest.raises(Unavailable):
        results.add(1, 10)
