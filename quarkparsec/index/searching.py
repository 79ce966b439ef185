"""Answers a search with the function for its kind."""

from __future__ import annotations

from collections.abc import Callable

from quarkparsec.index.account_search import find_involved
from quarkparsec.index.log_search import find_logs
from quarkparsec.index.steps import Steps
from quarkparsec.interfaces.store import Reader
from quarkparsec.wire.queries import Involved, LogsResponse, ReadLogs, SearchQuery


def search(
    reader: Reader, query: SearchQuery, is_over: Callable[[], bool]
) -> Steps[LogsResponse | Involved]:
    """The next page. It ends soon after `is_over`, but never without progress. Raises PrunedHistory, Corrupt."""
    if isinstance(query, ReadLogs):
        return find_logs(reader, query, is_over)
    return find_involved(reader, query, is_over)
