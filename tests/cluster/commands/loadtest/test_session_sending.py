"""Transactions are sent in nonce order, and none is sent behind a gap."""

from collections import deque

from hypothesis import given
from hypothesis import strategies as st

from cluster.commands.loadtest.sending import Unsent, take_round_robin
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.tracker import error_kind
from cluster.commands.loadtest.workload import Stream
from quarkparsec.types import Hash32, Recipient


def _stream(name: int, length: int) -> Stream:
    sender = Recipient(bytes((name,)) * 20)
    transactions = [
        Signed(bytes((name, nonce)), Hash32(bytes((name, nonce)) * 16)) for nonce in range(length)
    ]
    return Stream(sender, transactions)


@given(st.lists(st.integers(0, 12), max_size=6), st.integers(1, 10))
def test_taking_turns_returns_everything_once_in_nonce_order(
    lengths: list[int], batch: int
) -> None:
    turn = deque(Unsent(_stream(name, length)) for name, length in enumerate(lengths))
    taken = []
    while chunk := take_round_robin(turn, batch):
        assert len(chunk) <= batch
        taken += [transaction.raw for _, transaction in chunk]
    assert len(taken) == sum(lengths)
    for name, length in enumerate(lengths):
        assert [raw[1] for raw in taken if raw[0] == name] == list(range(length))


def test_transactions_that_were_given_up_are_not_sent() -> None:
    turn = deque([Unsent(_stream(0, 5)), Unsent(_stream(1, 1))])
    (cursor, _), _ = take_round_robin(turn, 2)
    assert len(cursor) == 4
    cursor.drop_remaining()
    assert take_round_robin(turn, 10) == []


def test_errors_that_only_differ_in_numbers_are_counted_together() -> None:
    first = error_kind("nonce too low: next nonce 5, tx nonce 3 of 0xabc")
    assert first == error_kind("nonce too low: next nonce 17, tx nonce 9 of 0x12")
