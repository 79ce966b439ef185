"""Encodings are those of eth-abi, and what isn't one is refused."""

from typing import Any

import pytest
from eth_abi import encode as reference
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.lua.abi import decode, encode, type_named
from quarkparsec.runners.lua.interface import types_of

SIZES = st.integers(1, 32)


def _integers(sign: str, size: int) -> tuple[str, st.SearchStrategy[Any]]:
    bits = 8 * size
    low, high = (0, 2**bits) if sign == "uint" else (-(2 ** (bits - 1)), 2 ** (bits - 1))
    return f"{sign}{bits}", st.integers(low, high - 1)


STATIC = st.one_of(
    st.builds(_integers, st.sampled_from(["int", "uint"]), SIZES),
    SIZES.map(lambda size: (f"bytes{size}", st.integers(0, 2 ** (8 * size) - 1))),
    st.just(("address", st.integers(0, 2**160 - 1))),
    st.just(("bool", st.booleans())),
)
DYNAMIC = st.one_of(
    STATIC.map(lambda item: (f"{item[0]}[]", st.lists(item[1], max_size=4))),
    st.sampled_from(
        [("bytes", st.binary(max_size=70)), ("string", st.text(max_size=30).map(str.encode))]
    ),
)


@st.composite
def typed_values(draw: st.DrawFn) -> list[tuple[str, Any]]:
    kinds = draw(st.lists(STATIC | DYNAMIC, max_size=5))
    return [(name, draw(values)) for name, values in kinds]


def as_reference(name: str, value: Any) -> Any:
    """The value as eth-abi takes it."""
    if isinstance(value, list):
        return [as_reference(name.removesuffix("[]"), item) for item in value]
    if name == "address":
        return value.to_bytes(20, "big")
    if name == "string":
        return value.decode()
    if name.startswith("bytes") and name != "bytes":
        return value.to_bytes(int(name.removeprefix("bytes")), "big")
    return value


@pytest.mark.slow
@given(typed_values())
def test_encoding_is_the_ecosystems(typed: list[tuple[str, Any]]) -> None:
    names, values = [name for name, _ in typed], [value for _, value in typed]
    types = types_of(",".join(names))
    encoded = encode(types, values)
    assert encoded == reference(names, [as_reference(name, value) for name, value in typed])
    assert decode(types, encoded) == values
    assert decode(types, encoded + b"more") == values


@given(st.lists(STATIC | DYNAMIC, max_size=4), st.binary(max_size=200))
def test_any_data_is_decoded_or_refused(kinds: list[tuple[str, Any]], data: bytes) -> None:
    types = types_of(",".join(name for name, _ in kinds))
    try:
        values = decode(types, data)
    except InvalidInput:
        return
    assert decode(types, encode(types, values)) == values


def words(*values: int) -> bytes:
    return b"".join(value.to_bytes(32, "big") for value in values)


@pytest.mark.parametrize(
    ("names", "data"),
    [
        ("uint256", bytes(31)),
        ("bool", words(2)),
        ("uint8", words(256)),
        ("int8", words(128)),
        ("int8", words(2**256 - 129)),
        ("address", words(2**160)),
        ("bytes4", words(1)),
        ("bytes", words(32)),
        ("bytes", words(32, 1)),
        ("bytes", words(2**256 - 1)),
        ("bytes", words(32, 2**256 - 1)),
        ("uint8[]", words(32, 2, 1)),
        ("uint8[]", words(32, 2**250, 1)),
        ("uint8[]", words(32, 1, 256)),
        ("uint256[],uint256[]", words(64, 64, 1, 1)),  # two lists in one place
    ],
)
def test_dirty_and_short_data_is_refused(names: str, data: bytes) -> None:
    with pytest.raises(InvalidInput):
        decode(types_of(names), data)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("uint8", 256),
        ("uint8", -1),
        ("bool", 1),
        ("uint8", True),
        ("uint8", b"1"),
        ("bytes", 1),
        ("uint8[]", 1),
        ("uint8[]", [True]),
    ],
)
def test_a_value_must_be_of_its_type(name: str, value: Any) -> None:
    with pytest.raises(InvalidInput, match="isn't of type"):
        encode([type_named(name)], [value])


@pytest.mark.parametrize(
    "name",
    [
        "",
        "uint7",
        "uint264",
        "int0",
        "bytes33",
        "bytes0",
        "uint08",
        "string[]",
        "uint8[][]",
        "uint8[3]",
        "tuple",
        "function",
    ],
)
def test_types_that_lua_lacks_are_refused(name: str) -> None:
    with pytest.raises(InvalidInput, match="isn't supported"):
        type_named(name)
