"""A remote snapshot reads like a local one."""

from itertools import islice

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.limits import REMOTE_QUERY_COST_MS, SCANNED_ROWS_MAX
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.calls.messages import Get, SandboxRead, SandboxTask, Scan, Scanned, Value
from quarkparsec.shard.calls.remote_reader import RemoteReader, forwarding_cost_ms
from quarkparsec.shard.queries.accounts import Lend
from quarkparsec.state.tables import HEAD_KEY, PLACE_KEY
from quarkparsec.types import Epoch, Recipient, ShardKey
from quarkparsec.wire.queries import QueryRequest, Response
from quarkparsec.wire.traces import PastBlock, TraceOptions, TraceTransactions

WHO = Recipient(b"w" * 20)


class Slave:
    """Has the database, and counts the queries that it gets."""

    def __init__(self, rows: dict[bytes, bytes]) -> None:
        self.store = MemoryStore(rows)
        self.queries: list[Get | Scan] = []

    def handle(self, query: SandboxRead) -> Value | Scanned:
        assert isinstance(query, Get | Scan)
        self.queries.append(query)
        if isinstance(query, Get):
            return Value(self.store.get(query.key))
        rows = list(islice(self.store.scan(query.start, query.stop), query.rows_max))
        return Scanned(rows, are_all=len(rows) < query.rows_max)


def query_to(shard):
    return TraceTransactions(shard, 2, PastBlock(1, b"", 2, 0), None, TraceOptions(), "")


def reader(slave: Slave) -> RemoteReader:
    return RemoteReader(SandboxTask(query_to(0), b"head", b"place"), slave.handle)


def test_values_in_the_task_are_not_requested() -> None:
    slave = Slave({})
    remote = reader(slave)
    assert (remote.get(HEAD_KEY), remote.get(PLACE_KEY)) == (b"head", b"place")
    assert not slave.queries


def test_rows_that_can_change_are_requested_every_time() -> None:
    slave = Slave({b"h1": b"row"})
    remote = reader(slave)
    assert [remote.get(b"h1"), remote.get(b"h1"), remote.get(b"h2")] == [b"row", b"row", None]
    assert len(slave.queries) == 3


@pytest.mark.parametrize("count", [0, 1, 2, 1_000])
def test_a_scan_requests_more_rows_each_time(count: int) -> None:
    rows = {number.to_bytes(2, "big"): b"value" for number in range(count)}
    slave = Slave(rows)
    remote = reader(slave)
    assert list(remote.scan(b"\x00", b"\xff")) == list(rows.items())
    sizes = [query.rows_max for query in slave.queries if isinstance(query, Scan)]
    assert sizes == [min(4 ** (step + 1), SCANNED_ROWS_MAX) for step in range(len(sizes))]


def test_the_first_row_takes_one_query_for_a_few_rows() -> None:
    slave = Slave({b"1": b"one", b"2": b"two"})
    assert next(reader(slave).scan(b"0", b"9")) == (b"1", b"one")
    assert slave.queries == [Scan(b"0", b"9", 4)]


def test_an_answer_to_another_query_is_refused() -> None:
    confused = RemoteReader(SandboxTask(query_to(0), b"", b""), lambda _: None)
    with pytest.raises(InvalidInput):
        confused.get(b"r")
    with pytest.raises(InvalidInput):
        next(confused.scan(b"a", b"b"))
    with pytest.raises(InvalidInput):
        confused.request(Lend(WHO, ShardKey(1), Epoch(0)))


def test_a_large_query_or_answer_costs_the_call_more_than_a_small_one() -> None:
    small, large = QueryRequest(0, 1, bytes(80)), QueryRequest(0, 1, bytes(2**14))
    assert forwarding_cost_ms(small, Response(bytes(80))) == REMOTE_QUERY_COST_MS
    assert (
        forwarding_cost_ms(large, Response(b""))
        > 10 * REMOTE_QUERY_COST_MS
        < forwarding_cost_ms(small, Response(bytes(2**20)))
    )
