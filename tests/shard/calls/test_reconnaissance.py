"""Independent reads of other shards take few queries, however many they are, and scouting changes no answer."""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

import pytest
from msgspec.structs import replace

from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.limits import (
    CALL_PAGE_SLOTS,
    LENT_AT_ONCE_MAX,
    RECONNAISSANCE_RUNS_MAX,
    SINGLE_QUERIES_MAX,
)
from quarkparsec.operator_limits import DEFAULT_LIMITS
from quarkparsec.shard.calls import dispatch, reconnaissance, state_reader, tracing
from quarkparsec.shard.calls.remote_reader import forwarding_cost_ms, request_for
from quarkparsec.shard.queries import accounts
from quarkparsec.shard.queries.accounts import Lend, LendMany
from quarkparsec.shard.queries.table import decode_query
from quarkparsec.state import walks
from quarkparsec.state.walks import WALK_SLOTS_MIN
from quarkparsec.types import Epoch, Recipient, ShardId, ShardKey, Slot
from quarkparsec.wire.borrowing import Page
from quarkparsec.wire.overrides import NO_OVERRIDES
from quarkparsec.wire.queries import (
    BlockEnvironment,
    EstimateGas,
    ListAccesses,
    QueryRequest,
    ReadOnlyCall,
    Response,
)
from quarkparsec.wire.traces import TraceCall, TraceOptions
from tests.runners.assembler import assemble, returning
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.spies import spy

SENDER: Final = Recipient(b"\x55" * 16 + bytes(4))
FAR: Final = Recipient(b"\x77" * 16 + b"\0\0\0\x01")
"""A contract in shard 1. Each of its slots has the number of the next."""
WORDS: Final = 600
FIRST: Final = 0x1000
"""Accounts with the numbers after this one are in all shards. Each has 1 wei, and a code of its own."""
ACCOUNTS: Final = 400


def summing(term: str, count: int) -> str:
    """Adds up what `term` makes of each number from `count` down to 1."""
    return f"0 {' '.join(f'{number} {term} ADD' for number in range(count, 0, -1))}"


def chain(length: int) -> str:
    return "1" + " SLOAD" * length


class Cluster(ClusterInMemory):
    """Runs a program of `FAR` in shard 0."""

    def __init__(self, program: str, shard_count: int = 4, **fields: Any) -> None:
        alloc: dict[Recipient, dict[str, Any]] = {
            Recipient((FIRST + number).to_bytes(20)): {"balance": "0x1", "code": f"0x{number:04x}"}
            for number in range(1, ACCOUNTS + 1)
        }
        alloc[FAR] = {
            "code": "0x" + assemble(f"{program} {returning(1)}").hex(),
            "storage": {hex(slot): hex(slot + 1) for slot in range(1, WORDS + 1)},
            **fields,
        }
        genesis = genesis_with(alloc, shard_count)
        super().__init__(genesis, first_stores(genesis))
        self.refuse: Callable[[int, object], None] = lambda *_: None

    def answer(self, kind: Any = ReadOnlyCall) -> Any:
        environment = BlockEnvironment(0, 1_700_000_000, b"", bytes(32), b"")
        options = [TraceOptions("prestateTracer")] if kind is TraceCall else []
        call = message(SENDER, FAR, 1)
        return self.request(
            kind(0, len(self.stores), call, environment, "client", NO_OVERRIDES, *options)
        )

    def number(self) -> int:
        return int.from_bytes(self.answer().output)

    def _answer_query(self, asked: object) -> Response:
        assert isinstance(asked, QueryRequest)
        self.refuse(asked.shard_id, decode_query(asked.query))
        return super()._answer_query(asked)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [ReadOnlyCall, EstimateGas, ListAccesses, TraceCall])
@pytest.mark.parametrize("term", ["SLOAD", f"{FIRST} ADD BALANCE", "SLOAD SLOAD"])
def test_ten_times_the_reads_take_no_more_queries(kind: Any, term: str) -> None:
    program = summing(term, ACCOUNTS)
    few, many = Cluster(summing(term, ACCOUNTS // 10)), Cluster(program)
    few.answer(kind)
    assert many.answer(kind) == Cluster(program, shard_count=1).answer(kind)
    assert many.asked <= few.asked <= 2 * SINGLE_QUERIES_MAX + 3


def test_words_that_depend_on_others_are_found_by_the_next_pass() -> None:
    cluster = Cluster(summing("SLOAD 300 ADD SLOAD", 200))
    assert cluster.number() == sum(range(303, 503))
    assert cluster.asked == 2 * SINGLE_QUERIES_MAX + 2


def test_what_was_fetched_is_cached_for_the_next_call() -> None:
    cluster = Cluster(summing("SLOAD", WORDS))
    for _ in range(2):
        assert cluster.number() == sum(range(2, WORDS + 2))
        assert cluster.asked == SINGLE_QUERIES_MAX + 2


@pytest.mark.parametrize("excess", [0, 1])
def test_a_repeated_call_finds_its_words_in_the_interpreter_unless_they_are_too_many(
    monkeypatch, excess
):
    cluster = Cluster(summing("SLOAD", WORDS), shard_count=1)
    monkeypatch.setattr(state_reader, "_REUSED_ROWS_MAX", WORDS + 2 - excess)
    reads = spy(monkeypatch, state_reader.StateReader, "word")
    assert [cluster.number() for _ in range(3)] == [sum(range(2, WORDS + 2))] * 3
    assert len(reads) == (3 if excess else 1) * WORDS


def test_a_call_that_reads_little_runs_once(monkeypatch: pytest.MonkeyPatch) -> None:
    runs = spy(monkeypatch, dispatch, "answer_call")
    Cluster(summing("SLOAD", SINGLE_QUERIES_MAX - 1)).answer(EstimateGas)
    assert len(runs) == 1


def test_a_call_that_reads_300_balances_runs_twice(monkeypatch: pytest.MonkeyPatch) -> None:
    runs = spy(monkeypatch, dispatch, "answer_call")
    assert Cluster(summing(f"{FIRST} ADD BALANCE", 300)).number() == 300
    assert len(runs) == 2


def test_calls_that_an_earlier_release_sends_in_one_message_are_all_sent_back() -> None:
    cluster = Cluster(summing("SLOAD", 20))
    assert cluster.answer(partial(ReadOnlyCall, others=[])).outcomes == [None]
    assert cluster.asked == 0


@pytest.mark.slow
def test_a_chain_of_reads_takes_a_fixed_number_of_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    runs, cluster = spy(monkeypatch, dispatch, "answer_call"), Cluster(chain(WORDS))
    assert cluster.number() == WORDS + 1
    assert len(runs) == RECONNAISSANCE_RUNS_MAX + 2
    assert cluster.asked <= WORDS + 1


@pytest.mark.parametrize("kind", [ReadOnlyCall, EstimateGas])
@pytest.mark.parametrize("fields", [{}, {"spread": True}], ids=["plain", "spread"])
def test_a_long_chain_of_reads_gets_pages(kind: Any, fields: dict[str, Any]) -> None:
    cluster = Cluster(chain(WORDS), **fields)
    assert cluster.answer(kind) == Cluster(chain(WORDS), shard_count=1).answer(kind)
    assert cluster.asked < WORDS / 4


def test_pages_end_once_a_call_holds_too_many_unused_words(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The first page has slots that reconnaissance has passed."""
    pages = spy(monkeypatch, accounts, "lend_page")
    for room, count in (CALL_PAGE_SLOTS, 1), (CALL_PAGE_SLOTS + 1, 2):
        pages.clear()
        monkeypatch.setattr(state_reader, "PREFETCHED_ENTRIES_MAX", room)
        assert Cluster(chain(200)).number() == 201
        assert len(pages) == count


def test_a_page_costs_a_call_as_much_as_naming_its_words() -> None:
    lend, page = Lend(FAR, ShardKey(1), Epoch(0)), Page(FAR, b"", 200)
    named = LendMany(ShardId(1), [replace(lend, slots=(Slot(bytes(32)),) * page.count)])
    costs = [
        forwarding_cost_ms(request_for(query, 4), None)
        for query in (named, LendMany(ShardId(1), [lend], page))
    ]
    assert costs[0] <= costs[1] < 1.01 * costs[0]


@pytest.mark.parametrize("kind", [ReadOnlyCall, EstimateGas])
@pytest.mark.parametrize("shard_count", [1, 4])
def test_a_sandbox_notes_a_walk_from_its_least_length_on(kind: Any, shard_count: int) -> None:
    for links, walked in (WALK_SLOTS_MIN - 1, set()), (WALK_SLOTS_MIN, {FAR}):
        cluster = Cluster(chain(links), shard_count)
        cluster.answer(kind)
        assert cluster.kept.walked == walked


def test_short_calls_that_share_a_reader_add_up_to_no_walk() -> None:
    cluster = Cluster("0 CALLDATALOAD SLOAD", shard_count=1)
    for slot in range(1, 3 * WALK_SLOTS_MIN):
        cluster.handle(0, message(SENDER, FAR, 1, data=slot.to_bytes(32)))
    assert len(cluster.kept.last[1].used) > 2 * WALK_SLOTS_MIN
    assert not cluster.kept.walked


def test_a_walk_through_a_spread_contract_is_not_noted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(walks, "WALK_SLOTS_MIN", 2)
    cluster = Cluster(chain(WORDS), spread=True)
    assert (cluster.number(), cluster.kept.walked) == (WORDS + 1, set())


def test_a_trace_is_recorded_once(monkeypatch: pytest.MonkeyPatch) -> None:
    tracers = spy(monkeypatch, tracing, "tracer_for")
    Cluster(summing("SLOAD", 100)).answer(TraceCall)
    assert len(tracers) == 1


def test_a_call_that_fails_on_stand_ins_succeeds() -> None:
    """The contract copies return data that isn't there if it reads a zero."""
    strict = Cluster(summing("SLOAD ISZERO DUP1 0 0 RETURNDATACOPY 1 ADD", 100))
    assert strict.number() == 100


def test_a_call_has_all_its_time_after_scouting_has_used_up_its_own() -> None:
    cluster, timers = Cluster(chain(100)), []

    def start_timer(time_ms: int) -> Callable[[], bool]:
        timers.append((time_ms, cluster.asked))
        return lambda: time_ms < DEFAULT_LIMITS.call_time_ms and cluster.asked > SINGLE_QUERIES_MAX

    cluster.start_timer = start_timer
    assert cluster.number() == 101
    assert timers[-1] == (DEFAULT_LIMITS.call_time_ms, SINGLE_QUERIES_MAX + 1)


def test_a_shard_of_an_earlier_release_is_asked_word_by_word() -> None:
    def refuse(_: int, query: object) -> None:
        if isinstance(query, LendMany):
            raise InvalidInput("a malformed query")

    cluster = Cluster(summing("SLOAD", 100))
    cluster.refuse = refuse
    assert cluster.number() == sum(range(2, 102))
    assert cluster.asked == 101


def test_a_shard_that_is_away_matters_only_if_the_call_really_needs_it() -> None:
    def refuse(shard_id: int, _: object) -> None:
        if shard_id == 2:
            raise Unavailable("shard 2 is away")

    look = f"2 MUL {FIRST + 4} ADD BALANCE"  # in shard 2 if it is given 1, in shard 0 if 0
    misled, needy = (
        Cluster(summing(f"SLOAD ISZERO {flip} {look}", 50)) for flip in ("", "ISZERO")
    )
    misled.refuse = needy.refuse = refuse
    assert misled.number() == 50
    with pytest.raises(Unavailable, match="shard 2 is away"):
        needy.number()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "limit", "asked"),
    [
        (accounts, "LENT_CODE_BYTES_MAX", range(30, 60)),
        (state_reader, "PREFETCHED_CODE_BYTES_MAX", range(200, 302)),
        (reconnaissance, "PREFETCHED_ENTRIES_MAX", range(200, 302)),
    ],
)
def test_limits_only_cost_queries(
    monkeypatch: pytest.MonkeyPatch, module: object, limit: str, asked: range
) -> None:
    monkeypatch.setattr(module, limit, 20)
    cluster = Cluster(summing(f"{FIRST} ADD EXTCODESIZE", ACCOUNTS))
    assert cluster.number() == 2 * ACCOUNTS
    assert cluster.asked in asked


def test_a_shard_refuses_to_lend_too_much_at_once() -> None:
    lend = Lend(FAR, ShardKey(1), Epoch(0), (Slot(bytes(32)),) * (LENT_AT_ONCE_MAX + 1))
    with pytest.raises(Rejected, match="at once"):
        Cluster("0").ask(LendMany(ShardId(1), [lend]))


def test_a_page_counts_towards_what_a_shard_lends_at_once() -> None:
    lend = Lend(FAR, ShardKey(1), Epoch(0), (Slot(bytes(32)),) * (LENT_AT_ONCE_MAX - 1))
    assert len(Cluster("0").ask(LendMany(ShardId(1), [lend], Page(FAR, b"", 1)))) == 2
    with pytest.raises(Rejected, match="at once"):
        Cluster("0").ask(LendMany(ShardId(1), [lend], Page(FAR, b"", 2)))
