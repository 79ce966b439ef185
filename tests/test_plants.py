"""A planted bug counts as found only by the violation that it names."""

import pytest

from tests.plants import Symptom, expect
from tests.serializability.violation import Violation, require

LOST = Symptom("money is lost")


def test_the_search_ends_at_the_first_seed_with_the_symptom() -> None:
    seeds = iter(range(5))
    expect(LOST, lambda seed: require(seed != 2, "money is lost or made"), seeds)
    assert list(seeds) == [3, 4]


@pytest.mark.parametrize("error", [TypeError("money is lost"), Violation("no liveness")], ids=repr)
def test_any_other_error_fails_the_test(error: Exception) -> None:
    def run(_: int) -> None:
        raise error

    with pytest.raises(type(error), match="seed 0; the planted bug should cause"):
        expect(LOST, run, range(5))


def test_a_bug_without_a_symptom_fails_the_test() -> None:
    with pytest.raises(pytest.fail.Exception, match="no seed causes"):
        expect(LOST, lambda _: None, range(5))
