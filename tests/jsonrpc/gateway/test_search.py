"""A transaction is only unknown if every slave, with the same topology, has searched up to the latest epoch."""

from typing import Any, Final

from quarkparsec.errors import Elsewhere, InvalidInput, Unavailable
from quarkparsec.jsonrpc.gateway.search import (
    HOW_FAR,
    REARRANGED_POLL_MS,
    WHERE,
    Answered,
    AskSlaves,
    Begin,
    Found,
    Nowhere,
    Pause,
    Search,
    SearchFailed,
    likely_slaves,
)
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS, SUCCESSOR_POLL_MS
from quarkparsec.root.topology import Move, SlavePlace, first_topology
from quarkparsec.types import Epoch, ShardId, ShardKey, Stage
from quarkparsec.wire.queries import (
    FoundStatus,
    FoundTransaction,
    StatusResponse,
    TransactionResponse,
)

SLAVES: Final = tuple(SlavePlace(f"slave-{n}", "127.0.0.1", 7001 + n) for n in range(2))
TOPOLOGY: Final = first_topology(SLAVES, 4)
MOVED: Final = TOPOLOGY.moved(Move(ShardId(0), "slave-1"))
MINED: Final = FoundTransaction(1, 5, 0, 0, b"entry", b"receipt")
ADMITTED: Final = FoundStatus(2, Stage.ADMITTED, Epoch(5))

ALL: Final = AskSlaves(("slave-0", "slave-1"), 0)


def nothing(epoch: int, version: int = 1) -> TransactionResponse:
    """The answer of a slave that found nothing and whose shards have applied root block `epoch`."""
    return TransactionResponse(None, epoch, epoch, version)


def begun(*keys: int) -> tuple[Search[FoundTransaction], Any]:
    search = Search(WHERE, 0, list(map(ShardKey, keys)))
    return search, search.step(Begin(TOPOLOGY))


def test_slower_slaves_are_asked_again_for_the_latest_epoch() -> None:
    search, effect = begun()
    assert effect == ALL
    assert search.step(Answered([nothing(7), nothing(5)])) == AskSlaves(("slave-1",), 7)
    assert search.step(Answered([TransactionResponse(MINED, 7, 7, 1)])) == Found(MINED)


def test_a_transaction_is_unknown_if_slaves_at_the_same_epoch_lack_it() -> None:
    search, _ = begun()
    assert search.step(Answered([nothing(7), nothing(7)])) == Nowhere()


def test_a_slave_that_leads_no_shard_is_not_asked() -> None:
    search, _ = begun()
    search.step(Answered([nothing(7), nothing(7, 2)]))
    led_by_one = TOPOLOGY.moved(Move(ShardId(0), "slave-1")).moved(Move(ShardId(2), "slave-1"))
    assert search.step(Begin(led_by_one)) == AskSlaves(("slave-1",), 0)


def test_answers_with_different_topologies_cannot_be_combined() -> None:
    search, _ = begun()
    assert search.step(Answered([nothing(7), nothing(7, 2)])) == Pause(REARRANGED_POLL_MS)
    assert search.step(Begin(MOVED)) == ALL
    assert search.step(Answered([nothing(7, 2), nothing(7, 2)])) == Nowhere()


def test_a_shard_that_moves_during_a_search_is_not_missed() -> None:
    """The shard's old slave no longer holds it when asked again, and its new slave was asked before it arrived."""
    search, _ = begun()
    assert search.step(Answered([nothing(5), nothing(7)])) == AskSlaves(("slave-0",), 7)
    assert search.step(Answered([nothing(7, 2)])) == Pause(REARRANGED_POLL_MS)
    assert search.step(Begin(MOVED)) == ALL


def test_a_search_fails_if_shards_keep_moving() -> None:
    search, _ = begun()
    for _ in range(CATCH_UP_TIMEOUT_MS // REARRANGED_POLL_MS):
        assert search.step(Answered([Elsewhere(), nothing(7)])) == Pause(REARRANGED_POLL_MS)
        assert search.step(Begin(TOPOLOGY)) == ALL
    end = search.step(Answered([Elsewhere(), nothing(7)]))
    assert isinstance(end, SearchFailed)
    assert str(end.error) == "shards are being moved, try again in a moment"


def test_an_absent_slave_only_matters_if_the_others_found_nothing() -> None:
    away = Unavailable("slave-0 can't be reached")
    search, _ = begun()
    assert search.step(Answered([away, TransactionResponse(MINED, 5, 5, 1)])) == Found(MINED)
    search, _ = begun()
    assert search.step(Answered([away, nothing(5)])) == SearchFailed(away)


def test_a_search_waits_until_another_slave_leads_the_shards_of_one_that_was_lost() -> None:
    away, replicated = Unavailable("slave-0 can't be reached"), first_topology(SLAVES, 4, 2)
    search = Search(WHERE, 0, [])
    assert search.step(Begin(replicated)) == ALL
    assert search.step(Answered([away, nothing(5)])) == Pause(SUCCESSOR_POLL_MS)
    successor = replicated.led(ShardId(0), "slave-1").led(ShardId(2), "slave-1")
    assert search.step(Begin(successor)) == AskSlaves(("slave-1",), 0)
    assert search.step(Answered([TransactionResponse(MINED, 5, 5, 3)])) == Found(MINED)


def test_a_search_does_not_wait_for_a_successor_for_ever() -> None:
    away, replicated = Unavailable("slave-0 can't be reached"), first_topology(SLAVES, 4, 2)
    search = Search(WHERE, 0, [])
    search.step(Begin(replicated))
    for _ in range(CATCH_UP_TIMEOUT_MS // SUCCESSOR_POLL_MS):
        assert search.step(Answered([away, nothing(5)])) == Pause(SUCCESSOR_POLL_MS)
        search.step(Begin(replicated))
    assert search.step(Answered([away, nothing(5)])) == SearchFailed(away)


def test_the_slaves_of_the_transactions_keys_are_asked_first() -> None:
    search, effect = begun(2, 1)
    assert effect == AskSlaves(("slave-0",), 0)
    assert search.step(Answered([Unavailable()])) == AskSlaves(("slave-1",), 0)
    assert search.step(Answered([nothing(5)])) == ALL
    assert search.step(Answered([Elsewhere(), nothing(5)])) == Pause(REARRANGED_POLL_MS)
    assert search.step(Begin(TOPOLOGY)) == ALL


def test_an_invalid_answer_ends_the_search() -> None:
    error = InvalidInput("slave-0 answered with Encoded")
    search, _ = begun(2)
    assert search.step(Answered([error])) == SearchFailed(error)


def test_the_senders_shard_is_enough_if_the_other_one_is_absent() -> None:
    search = Search(HOW_FAR, 5, [ShardKey(2), ShardKey(1)])
    assert search.step(Begin(TOPOLOGY)) == AskSlaves(("slave-0",), 5)
    assert search.step(Answered([StatusResponse(ADMITTED, 5, 5, 1)])) == AskSlaves(("slave-1",), 5)
    assert search.step(Answered([Unavailable()])) == Found(ADMITTED)


def test_a_slave_with_several_likely_shards_is_listed_once() -> None:
    assert likely_slaves([ShardKey(2), ShardKey(0)], TOPOLOGY) == ["slave-0"]
    assert likely_slaves([ShardKey(2), ShardKey(0)], MOVED) == ["slave-0", "slave-1"]
