"""Remote reads: lets a sandbox read a snapshot of a shard's database, which its slave has open.

`RemoteReader` requests rows from the slave, which forwards queries for other shards. A shard keeps only the hashes of
recent root blocks, so older hashes come from the master.

The slave pauses between responses, so that one sandbox takes no more than a fixed share of its time. A forwarded
query counts towards that share, too (`forwarding_cost_ms`). So a call can't keep other slaves busy either.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, Final

from quarkparsec.errors import InvalidInput, InvariantBroken, PrunedHistory, answer_of
from quarkparsec.limits import (
    ANSWERED_BYTES_PER_MS,
    QUERY_BYTES_PER_MS,
    REMOTE_QUERY_COST_MS,
    SCANNED_ROWS_MAX,
    SCANNED_ROWS_MIN,
)
from quarkparsec.shard.blocks.rows import ROOT, epoch_of
from quarkparsec.shard.calls.messages import (
    ForwardedQuery,
    Get,
    SandboxRead,
    SandboxTask,
    Scan,
    Scanned,
    Value,
)
from quarkparsec.shard.calls.state_reader import KeptRows, StateReader
from quarkparsec.shard.queries.accounts import LendMany
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.table import decode_query, encode_query, read_response
from quarkparsec.state.tables import HEAD_KEY, PLACE_KEY
from quarkparsec.types import shard_of
from quarkparsec.wire.copies import ReadRootHashes, RootHashes
from quarkparsec.wire.queries import QueryRequest, Response

_NAMED_SLOT_BYTES: Final = 34
"""The length of a slot in an encoded query."""

AskSlave = Callable[[SandboxRead], object]
"""Sends a request to the slave that has the database open, and returns its response."""


def reader_of(task: SandboxTask, kept: KeptRows, ask: AskSlave) -> StateReader:
    """Return a reader of the state on which `task` runs. Raises Elsewhere, PrunedHistory."""
    remote, query = RemoteReader(task, ask), task.query
    return StateReader(remote, remote.request, kept, query.shard_count, query.environment.epoch)


class RemoteReader:
    """A `Reader` of one task's snapshot, which requests each row from the slave."""

    def __init__(self, task: SandboxTask, ask: AskSlave) -> None:
        self._task: Final = task
        self._ask: Final = ask
        self._hashes: Final[dict[bytes, bytes]] = {}
        """The block hashes that were fetched from the master, by row key."""

    def get(self, key: bytes) -> bytes | None:
        if key.startswith(ROOT):
            return self._hashes.get(key) or self._get(key) or self._old_hash(key)
        if key == HEAD_KEY:
            return self._task.head
        if key in self._task.rows:
            return self._task.rows[key]
        return self._task.place if key == PLACE_KEY else self._get(key)

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yield the rows with `start` ≤ key < `stop`. Pages grow, because most scans are short but some are long."""
        rows_max = SCANNED_ROWS_MIN
        while True:
            answer = answer_of("the slave", self._ask(Scan(start, stop, rows_max)), Scanned)
            yield from answer.rows
            if answer.are_all:
                return
            start = answer.rows[-1][0] + b"\x00"
            rows_max = min(4 * rows_max, SCANNED_ROWS_MAX)

    def request[Result](self, query: Query[Any, Result], /) -> Result:
        """Send `query` to its shard through the slave, and return the result. Raises Elsewhere, Unavailable."""
        answer = self._ask(request_for(query, self._task.query.shard_count))
        return read_response(query, answer_of("the slave", answer, Response).value)

    def _old_hash(self, key: bytes) -> bytes:
        """Fetch from the master a block hash that the shard no longer has. Raises Unavailable, PrunedHistory."""
        number = epoch_of(key, ROOT)
        answer = answer_of("the slave", self._ask(ReadRootHashes(number, number)), RootHashes)
        if not answer.hashes:
            raise PrunedHistory(f"the hash of block {number} is no longer kept")
        self._hashes[key] = answer.hashes[0]
        return answer.hashes[0]

    def _get(self, key: bytes) -> bytes | None:
        answer = answer_of("the slave", self._ask(Get(key)), Value)
        return answer.value


def request_for(query: Query[Any, Any], shard_count: int) -> QueryRequest:
    """Wrap `query` in a request to the shard that owns its key."""
    key = query.place
    if not isinstance(key, int):
        raise InvariantBroken("only a gateway knows where an account lives")
    return QueryRequest(shard_of(key, shard_count), shard_count, encode_query(query))


def forwarding_cost_ms(query: ForwardedQuery, answer: object) -> float:
    """Estimate the slaves' time, in milliseconds, that forwarding `query` and its `answer` has taken."""
    asked_bytes = len(query.query) + _paged_bytes(query) if isinstance(query, QueryRequest) else 0
    answered_bytes = len(answer.value) if isinstance(answer, Response) else 0
    return max(
        REMOTE_QUERY_COST_MS,
        asked_bytes / QUERY_BYTES_PER_MS + answered_bytes / ANSWERED_BYTES_PER_MS,
    )


def _paged_bytes(request: QueryRequest) -> int:
    """Return how much longer `request` would be if it named each word of its page, which costs a shard as much."""
    with suppress(InvalidInput):  # the shard refuses such a query
        query = decode_query(request.query)
        if isinstance(query, LendMany) and query.page is not None:
            return query.page.count * _NAMED_SLOT_BYTES
    return 0
