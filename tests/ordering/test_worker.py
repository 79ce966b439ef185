"""The worker: its acknowledgements, the order that it gives, and its watermarks."""

from typing import Any

import pytest
from msgspec.structs import fields

from quarkparsec.crypto.keccak import keccak
from quarkparsec.ordering.messages import (
    Ended,
    ExecuteTransaction,
    ExecutorFinished,
    ExecutorPIDAssigned,
    KVSAcquireLock,
    KVSLockAcquired,
    SealOrder,
    SpawnExecutor,
    TransactionRequest,
    UpdateSeenAll,
)
from quarkparsec.ordering.program import WHOLE_SHARD, Label, Miss, NoEffect, Success
from quarkparsec.ordering.worker import Worker, order_of
from quarkparsec.types import Stage
from quarkparsec.wire.queries import TransactionAck
from tests.ordering.places import EPOCH, at, candidate, finished, seen

START = 1_700_000_000


def worker() -> Any:
    return Worker(0, EPOCH, START)


def request(*names: int, **rest: Any) -> TransactionRequest:
    return TransactionRequest(tuple(candidate(name) for name in names), **rest)


def sealed(*names: int, seed: bytes | None = None) -> Any:
    """A worker that has ordered these transactions."""
    made = worker()
    made.step(request(*names))
    made.step(SealOrder(keccak(seed) if seed is not None else None))
    return made


def of(kind: type, replies: list[Any]) -> Any:
    (found,) = [each for each in replies if isinstance(each, kind)]
    return found


def end(n: int, ending: Any = Success({})) -> ExecutorFinished:  # noqa: B008 - a constant
    return ExecutorFinished((Ended(at(n), (ending,), {}),))


# --- requests


def test_r2_an_acknowledgement_has_an_epoch_but_no_number() -> None:
    (ack,) = worker().step(request(5, 6))
    assert ack == TransactionAck((keccak(b"\5"), keccak(b"\6")), EPOCH, START, 0, Stage.ADMITTED)
    names = [field.name for field in fields(TransactionAck)]
    assert names == ["hashes", "epoch", "epoch_start", "worker", "stage"]


def test_a_transaction_is_acknowledged_as_ordered_only_once_it_is() -> None:
    made = worker()
    made.step(request(5))
    assert of(TransactionAck, made.step(SealOrder())).stage is Stage.ORDERED
    assert made.step(SealOrder()) == []


@pytest.mark.parametrize("times_sealed", [0, 1], ids=["waiting", "ordered"])
def test_r3_a_repeated_request_gets_the_same_answer_and_has_no_effect(times_sealed: int) -> None:
    made = worker()
    first = made.step(request(5))
    before = [made.step(SealOrder()) for _ in range(times_sealed)]
    assert made.step(request(5)) == first
    after = made.step(SealOrder())
    orders = [each for each in [*before, after] if each]
    assert len(orders) == 1
    assert made.place(keccak(b"\5")) == at(0)


def test_r3_a_resubmission_is_ordered_again_once() -> None:
    made = sealed(5)
    made.step(request(5, resubmission=at(0)))
    made.step(SealOrder())
    assert made.place(keccak(b"\5")) == at(1)
    made.step(request(5, resubmission=at(0)))
    assert made.step(SealOrder()) == []


def test_a_candidate_is_kept_until_its_transaction_has_ended() -> None:
    made = sealed(5, 6)
    first = made.step(ExecutorPIDAssigned(((at(0), 1), (at(1), 2))))
    assert made.step(ExecutorPIDAssigned(((at(0), 8), (at(1), 9)))) == first
    made.step(end(0))
    (again,) = made.step(ExecutorPIDAssigned(((at(0), 3), (at(1), 4))))
    assert [fingerprint for fingerprint, _ in again.executions] == [at(1)]


# --- order


@pytest.mark.parametrize("seed", [None, b"some", b"other"])
def test_r4_numbers_are_dense_over_all_batches_of_an_epoch(seed: bytes | None) -> None:
    made = worker()
    places: list[Any] = []
    for names in ((1, 2, 3), (), (4,), (5, 6)):
        made.step(request(*names))
        for message in made.step(SealOrder(keccak(seed) if seed else None)):
            if isinstance(message, SpawnExecutor):
                assert message.after == (places[-1] if places else None)
                places += message.fingerprints
    assert places == [at(n) for n in range(6)]
    assert sorted(made.place(keccak(bytes([n]))) or at(99) for n in range(1, 7)) == places


def test_any_position_in_an_epoch_is_before_the_next_epoch() -> None:
    assert at(9)._replace(epoch=EPOCH) < at(0)._replace(epoch=type(EPOCH)(EPOCH + 1))


def test_executors_get_their_own_transactions_in_any_order_of_answers() -> None:
    made = sealed(5, 6, 7)
    message = of(ExecuteTransaction, made.step(ExecutorPIDAssigned(((at(2), 1), (at(0), 2)))))
    executed = {place: strand.candidates[0].nonce for place, strand in message.executions}
    assert executed == {at(2): 7, at(0): 5}


def test_r6_each_transaction_has_one_lock() -> None:
    made = worker()
    made.step(TransactionRequest((candidate(1, Label(eager={b"a"})), candidate(2, WHOLE_SHARD))))
    message = of(KVSAcquireLock, made.step(SealOrder()))
    assert message.locks == ((at(0), Label(eager={b"a"})), (at(1), WHOLE_SHARD))


# --- watermarks


def test_r18_the_write_watermark_covers_the_recorded_prefix() -> None:
    made = sealed(1, 2, 3, 4)
    assert made.step(KVSLockAcquired((at(1),))) == []
    assert made.step(KVSLockAcquired((at(0),))) == [seen(1)]
    assert made.step(KVSLockAcquired((at(3),))) == []
    assert made.step(KVSLockAcquired((at(3), at(0)))) == []
    assert made.step(KVSLockAcquired((at(2),))) == [seen(3)]


def test_r20_the_read_watermark_covers_the_finished_and_recorded_prefix() -> None:
    made = sealed(1, 2)
    assert made.step(end(0)) == []
    assert made.step(KVSLockAcquired((at(0),))) == [seen(0), finished(0)]
    made.step(KVSLockAcquired((at(1),)))
    assert made.step(end(1)) == [finished(1)]
    assert made.step(end(1)) == []


# --- labels that were too small


def test_r16_a_transaction_that_misses_is_ordered_again_with_the_right_label() -> None:
    made = sealed(1, 2)
    made.step(KVSLockAcquired((at(0), at(1))))
    replies = made.step(end(0, Miss(WHOLE_SHARD)))
    assert of(SpawnExecutor, replies) == SpawnExecutor((at(2),), at(1))
    assert of(KVSAcquireLock, replies).locks == ((at(2), WHOLE_SHARD),)
    assert made.place(keccak(b"\1")) == at(2)
    assert of(UpdateSeenAll, made.step(KVSLockAcquired((at(2),)))) == seen(2)


def test_transactions_that_miss_keep_their_order() -> None:
    made = sealed(1, 2, 3)
    made.step(KVSLockAcquired((at(0), at(1), at(2))))
    assert made.step(end(2, Miss(WHOLE_SHARD))) == []
    assert made.step(end(1, NoEffect("no"))) == []
    replies = made.step(end(0, Miss(WHOLE_SHARD)))
    assert of(SpawnExecutor, replies) == SpawnExecutor((at(3), at(4)), at(2))
    assert made.place(keccak(b"\1")) == at(3)
    assert made.place(keccak(b"\3")) == at(4)


# --- strands


def test_a_strand_has_its_first_position_and_a_joint_lock() -> None:
    made: Any = Worker(0, EPOCH, START, strand_length=2)
    labels = [Label(eager={b"a"}), Label(may={b"b"}), Label(lazy={b"a"}), WHOLE_SHARD, Label()]
    candidates = tuple(candidate(n, label) for n, label in enumerate(labels))
    made.step(TransactionRequest(candidates))
    replies = made.step(SealOrder())
    assert of(SpawnExecutor, replies) == SpawnExecutor((at(0), at(2), at(4)), None)
    assert of(KVSAcquireLock, replies).locks == (
        (at(0), Label(eager={b"a"}, may={b"b"})),
        (at(2), WHOLE_SHARD),
        (at(4), Label()),
    )
    assert [made.place(each.hash) for each in candidates] == [at(n) for n in range(5)]


def test_only_the_missed_transactions_of_a_strand_are_ordered_again() -> None:
    made: Any = Worker(0, EPOCH, START, strand_length=3)
    made.step(request(1, 2, 3))
    made.step(SealOrder())
    made.step(KVSLockAcquired((at(0),)))
    endings = (Success({}), Miss(WHOLE_SHARD), NoEffect("no"))
    replies = made.step(ExecutorFinished((Ended(at(0), endings, {}),)))
    assert of(SpawnExecutor, replies) == SpawnExecutor((at(3),), at(0))
    assert made.place(keccak(b"\2")) == at(3)


def test_a_shuffle_keeps_those_ahead_that_are_sure_to_fit() -> None:
    given = request(*range(1, 21)).candidates
    ordered = order_of(given, keccak(b"seed"), ahead=8)
    assert ordered[:8] != given[:8]
    assert {each.hash for each in ordered[:8]} == {each.hash for each in given[:8]}
