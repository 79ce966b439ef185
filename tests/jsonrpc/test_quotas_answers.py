"""The memory that a server's answers may take."""

from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.jsonrpc.limits import SMALL_RESPONSE_BYTES_MAX
from quarkparsec.jsonrpc.quotas import MemoryBudget, ResponseBytes

SMALL = SMALL_RESPONSE_BYTES_MAX


def paid(size_bytes: int) -> bool:
    return True


def test_a_network_takes_half_of_the_budget_at_most_and_the_next_one_half_of_the_rest() -> None:
    budget = MemoryBudget(120)
    assert not budget.take("a", 61)
    assert budget.take("a", 60)
    assert not budget.take("a", 1)
    assert not budget.take("b", 31)
    assert budget.take("b", 30)
    budget.give_back("a", 60)
    assert budget.take("b", 30)
    assert not budget.take("b", 1)


@given(st.lists(st.tuples(st.sampled_from("abcd"), st.integers(1, 500)), max_size=60))
def test_there_is_always_budget_for_one_more_network(asked: list[tuple[str, int]]) -> None:
    budget = MemoryBudget(10_000)
    held = [(network, size) for network, size in asked if budget.take(network, size)]
    assert budget.take("newcomer", 300)
    budget.give_back("newcomer", 300)
    for network, size in held:
        budget.give_back(network, size)
    assert budget.take("anybody", 5_000)


def test_small_answers_need_no_budget() -> None:
    budget = MemoryBudget(0)
    with ResponseBytes(budget, "home", paid) as answer:
        assert answer.add(SMALL)
        assert not answer.add(1)


def test_an_answer_that_had_no_budget_once_never_has() -> None:
    budget = MemoryBudget(4 * SMALL)
    with (
        ResponseBytes(budget, "home", paid) as first,
        ResponseBytes(budget, "home", paid) as second,
    ):
        assert first.add(2 * SMALL)
        assert not second.add(SMALL + 1)
        first.__exit__(None, None, None)
        assert not second.add(0)


def test_an_answer_gives_its_budget_back_and_a_crowd_of_them_leaves_it_cleared() -> None:
    budget = MemoryBudget()
    for _ in range(3):
        with ResponseBytes(budget, "home", paid) as answer:
            assert answer.add(50_000_000)
            assert not budget.was_cleared()
        assert budget.was_cleared()
        assert not budget.was_cleared()


def test_large_answers_are_paid_for_once_and_small_ones_not() -> None:
    bill: list[int] = []

    def pay(size_bytes: int) -> bool:
        bill.append(size_bytes)
        return len(bill) < 3

    with ResponseBytes(MemoryBudget(), "home", pay) as answer:
        assert answer.add(SMALL)
        assert answer.add(SMALL)
        assert answer.add(5)
        assert bill == [2 * SMALL, 5]
        assert not answer.add(1)
