"""The memory that a server's answers may take."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.jsonrpc.limits import SMALL_ANSWER_BYTES_MAX
from quarkparsec.jsonrpc.quotas import AnswerBytes, AnswerRoom

SMALL = SMALL_ANSWER_BYTES_MAX


def paid(size_bytes: int) -> bool:
    return True


def test_a_network_takes_half_of_the_room_at_most_and_the_next_one_half_of_the_rest() -> None:
    room = AnswerRoom(120)
    assert not room.take("a", 61)
    assert room.take("a", 60)
    assert not room.take("a", 1)
    assert not room.take("b", 31)
    assert room.take("b", 30)
    room.give_back("a", 60)
    assert room.take("b", 30)
    assert not room.take("b", 1)


@given(st.lists(st.tuples(st.sampled_from("abcd"), st.integers(1, 500)), max_size=60))
def test_there_is_always_room_for_one_more_network(asked: list[tuple[str, int]]) -> None:
    room = AnswerRoom(10_000)
    held = [(network, size) for network, size in asked if room.take(network, size)]
    assert room.take("newcomer", 300)
    room.give_back("newcomer", 300)
    for network, size in held:
        room.give_back(network, size)
    assert room.take("anybody", 5_000)


def test_small_answers_need_no_room() -> None:
    room = AnswerRoom(0)
    with AnswerBytes(room, "home", paid) as answer:
        assert answer.add(SMALL)
        assert not answer.add(1)


def test_an_answer_that_had_no_room_once_never_has() -> None:
    room = AnswerRoom(4 * SMALL)
    with AnswerBytes(room, "home", paid) as first, AnswerBytes(room, "home", paid) as second:
        assert first.add(2 * SMALL)
        assert not second.add(SMALL + 1)
        first.__exit__(None, None, None)
        assert not second.add(0)


def test_an_answer_gives_its_room_back_and_a_crowd_of_them_leaves_it_cleared() -> None:
    room = AnswerRoom()
    for _ in range(3):
        with AnswerBytes(room, "home", paid) as answer:
            assert answer.add(50_000_000)
            assert not room.was_cleared()
        assert room.was_cleared()
        assert not room.was_cleared()


def test_large_answers_are_paid_for_once_and_small_ones_not() -> None:
    bill: list[int] = []

    def pay(size_bytes: int) -> bool:
        bill.append(size_bytes)
        return len(bill) < 3

    with AnswerBytes(AnswerRoom(), "home", pay) as answer:
        assert answer.add(SMALL)
        assert answer.add(SMALL)
        assert answer.add(5)
        assert bill == [2 * SMALL, 5]
        assert not answer.add(1)
