"""A gateway remembers its latest transactions, and offers them to a new leader."""

from quarkparsec.jsonrpc.gateway.resubmission import (
    Clearings,
    LocalTransactions,
    recovered_shards,
)
from quarkparsec.limits import RESUBMISSION_MS, RESUBMISSIONS_MAX
from quarkparsec.replication.txpools.crash_guard import BAN_MS
from quarkparsec.types import Hash32, Recipient, ShardId, ShardKey
from quarkparsec.wire.queries import Submission


def accepted(number: int, raw: bytes, shard_id: int) -> dict[Hash32, Submission]:
    submission = Submission(ShardId(shard_id), raw, Recipient(bytes(20)), ShardKey(0), False)
    return {Hash32(number.to_bytes(32, "big")): submission}


def test_a_new_leader_is_offered_only_its_own_shards_transactions_in_order() -> None:
    local = LocalTransactions()
    for number in range(6):
        local.note(0, accepted(number, bytes((number,)), number % 2), 2)
    assert local.offer(0, [ShardId(1)]) == [b"\x01", b"\x03", b"\x05"]


def test_a_new_half_is_offered_what_its_whole_had() -> None:
    local = LocalTransactions()
    for number in range(4):
        local.note(0, accepted(number, bytes((number,)), number % 2), 2)
    assert local.offer(0, [ShardId(2), ShardId(4)]) == [b"\x00", b"\x02"]


def test_only_the_latest_are_remembered_and_not_for_ever() -> None:
    local = LocalTransactions()
    for number in range(RESUBMISSIONS_MAX + 1):
        local.note(0, accepted(number, number.to_bytes(3, "big"), 0), 1)
    assert len(local.offer(0, [ShardId(0)])) == RESUBMISSIONS_MAX
    local.note(RESUBMISSION_MS + 1, accepted(0, b"new", 0), 1)
    assert local.offer(0, [ShardId(0)]) == [b"new"]


def test_any_shard_may_have_been_away_while_the_gateway_heard_nothing() -> None:
    one, two, three = map(ShardId, (1, 2, 3))
    assert recovered_shards({one, two}, {two, three}, 4) == [1]
    assert recovered_shards(None, {two}, 4) == [0, 1, 3]


def test_a_gateway_that_was_away_forgets_only_what_was_cleared() -> None:
    local, clearings, sender = LocalTransactions(), Clearings(), Recipient(bytes(20))
    local.note(1_000, accepted(1, b"before", 0), 1)
    local.note(3_000, accepted(2, b"after", 0), 1)
    clearings.note(52_000, sender)  # the master has another clock
    clearings.note(54_000, Recipient(b"\x01" * 20))
    for missed in clearings.missed(55_000):
        local.forget_cleared(5_000, missed)
    assert local.offer(0, [ShardId(0)]) == [b"after"]
    assert clearings.missed(54_001 + RESUBMISSION_MS) == []


def test_what_has_expired_is_not_offered_again() -> None:
    local = LocalTransactions()
    local.note(0, accepted(1, b"old", 0), 1)
    local.note(3_000, accepted(2, b"new", 0) | accepted(1, b"old", 0), 1)
    local.forget_expired(5_000, 5_000)
    assert local.offer(0, [ShardId(0)]) == [b"new"]


def test_the_offers_of_a_transaction_end_before_a_ban_that_follows_the_first() -> None:
    local, shards, first_ms = LocalTransactions(), [ShardId(0)], 3 * RESUBMISSION_MS
    local.note(0, accepted(0, b"call", 0), 1)
    for now_ms in (first_ms, first_ms + RESUBMISSION_MS - 1):
        assert local.offer(now_ms, shards) == [b"call"]
        local.note(now_ms, accepted(0, b"call", 0), 1)
    assert local.offer(first_ms + BAN_MS, shards) == []
