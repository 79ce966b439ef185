"""The parts of a large object have exactly its fields."""

import json
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.codec import json_parts
from quarkparsec.codec.json_parts import LargeObject
from quarkparsec.errors import InvalidInput

TEXTS = st.text('a"\\{}[],: é\n', max_size=4)
VALUES = st.recursive(
    st.none() | st.integers() | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=4),
    max_leaves=20,
)


def fields_of(large: LargeObject) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for part in large.parts():
        some = json.loads(part.alone())
        assert found.keys().isdisjoint(some)
        found |= some if part.large is None else dict.fromkeys(some, fields_of(part.large))
    return found


@pytest.mark.slow
@given(st.dictionaries(TEXTS, VALUES, max_size=6), st.integers(1, 60), st.sampled_from([None, 1]))
def test_any_object_is_the_sum_of_its_parts(value: Any, size: int, indent: int | None) -> None:
    text = json.dumps(value, indent=indent, ensure_ascii=False).encode()
    with patch.object(json_parts, "PART_BYTES", size):
        assert fields_of(LargeObject(text, 0)) == value


def test_no_part_is_larger_than_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json_parts, "PART_BYTES", 1_000)
    slots = {str(each): "1" for each in range(12_000)}
    text = json.dumps({"a": {}, "b": {"storage": slots}, "c": 1}).encode()
    _, second, _ = LargeObject(text, 0).parts()
    assert second.large is not None
    (storage,) = second.large.parts()
    assert storage.large is not None
    assert max(len(each.alone()) for each in storage.large.parts()) <= 1_002
    assert fields_of(storage.large) == slots


@pytest.mark.parametrize("text", [b'{"a": {', b'{"a": "b', b'{"a": 1'])
def test_a_text_that_ends_early_is_refused(text: bytes) -> None:
    with pytest.raises(InvalidInput):
        list(LargeObject(text, 0).parts())
