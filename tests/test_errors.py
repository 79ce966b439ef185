"""The type of an error shows its cause."""

import pytest

from quarkparsec.errors import (
    Corrupt,
    InvalidInput,
    InvariantBroken,
    QuarkparsecError,
    Rejected,
    Unavailable,
    invariant,
)


@pytest.mark.parametrize("kind", [InvalidInput, Rejected, Unavailable, Corrupt])
def test_expected_errors_share_only_their_base_class(
    kind: type[QuarkparsecError],
) -> None:
    assert issubclass(kind, QuarkparsecError)
    siblings = {InvalidInput, Rejected, Unavailable, Corrupt} - {kind}
    assert not any(issubclass(kind, sibling) for sibling in siblings)


def test_a_bug_is_not_an_expected_error() -> None:
    assert not issubclass(InvariantBroken, QuarkparsecError)


def test_an_invariant_that_holds_raises_nothing() -> None:
    invariant(1 + 1 == 2, "arithmetic works")


def test_a_broken_invariant_is_named_with_its_values() -> None:
    with pytest.raises(InvariantBroken, match=r"no balance is negative \(balance=-1, who='x'\)"):
        invariant(False, "no balance is negative", balance=-1, who="x")
    with pytest.raises(InvariantBroken, match=r"^no values$"):
        invariant(None, "no values")
