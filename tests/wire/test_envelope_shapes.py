"""Nobody changes a message so that the last release can't read it, without saying so in versions.py."""

import json
from enum import Enum
from typing import Any, NamedTuple

import pytest
from msgspec import defstruct, msgpack

from quarkparsec.versions import PROTOCOL, RELEASE
from tests.wire.shapes import RELEASES, breaks, breaks_with_releases, shape_of

Two = Enum("Two", "A B")
Three = Enum("Three", "A B C")
FIELDS: list[Any] = [("a", int), ("b", int), ("c", list[Two])]


def message(fields: list[Any], tag: str = "M", *, array_like: bool = True) -> Any:
    return defstruct("M", fields, tag=tag, array_like=array_like)


def test_the_messages_fit_every_release_that_is_accepted_as_a_peer() -> None:
    assert breaks_with_releases() == [], "quarkparsec/versions.py says which numbers to raise"


def test_this_release_is_recorded() -> None:
    path, advice = RELEASES / f"{RELEASE}.json", "run `.venv/bin/python -m tests.wire.shapes`"
    assert path.exists(), advice
    assert json.loads(path.read_text())["protocol"] == PROTOCOL, advice


@pytest.mark.parametrize("array_like", [False, True])
def test_a_last_field_with_a_default_breaks_nothing(array_like: bool) -> None:
    old = message(FIELDS, array_like=array_like)
    new = message([*FIELDS, ("d", int, 0)], array_like=array_like)
    assert not list(breaks(shape_of(old), shape_of(new), "M"))
    assert msgpack.decode(msgpack.encode(new(1, 2, [], 4)), type=old) == old(1, 2, [])
    assert msgpack.decode(msgpack.encode(old(1, 2, [])), type=new) == new(1, 2, [], 0)


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        (message([*FIELDS, ("d", int)]), "M.d is new, and has no default"),
        (message(FIELDS[:2]), "M.c is gone"),
        (message(FIELDS[::-1]), "M.a has moved"),
        (message([("a", bytes), *FIELDS[1:]]), "M.a was Int, and is Bytes"),
        (message([*FIELDS[:2], ("c", list[Three])]), "was [1, 2], and is [1, 2, 3]"),
        (message(FIELDS, "N"), "was M, and is N"),
        (message(FIELDS, array_like=False), "was array, and is map"),
    ],
)
def test_any_other_change_is_found(changed: Any, words: str) -> None:
    assert words in "; ".join(breaks(shape_of(message(FIELDS)), shape_of(changed), "M"))


def test_a_named_tuple_cannot_grow() -> None:
    class Short(NamedTuple):
        a: int

    class Long(NamedTuple):
        a: int
        b: int = 0

    assert list(breaks(shape_of(Short), shape_of(Long), "M"))
