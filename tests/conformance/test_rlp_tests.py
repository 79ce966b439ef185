"""Ethereum's RLPTests: each item has one encoding, and all other bytes are refused."""

from typing import Any

import pytest

from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from tests.checkouts import ETHEREUM_TESTS
from tests.conformance.state_case import octets
from tests.conformance.vectors import json_files

pytestmark = [ETHEREUM_TESTS.needed, pytest.mark.computing]

CASES = [
    (f"{path}:{name}", test["in"], octets(test["out"]))
    for path, tests in json_files("RLPTests")
    for name, test in tests.items()
]


def item(described: Any) -> rlp.Item:
    """The item that a test describes with text, numbers (large ones start with #) and lists."""
    if isinstance(described, list):
        return [item(each) for each in described]
    if isinstance(described, int):
        return rlp.scalar_bytes(described)
    if described.startswith("#"):
        return rlp.scalar_bytes(int(described[1:]))
    return bytes(described, "latin-1")


def test_the_suite_is_not_empty() -> None:
    assert len(CASES) >= 50


@pytest.mark.parametrize(("name", "described", "encoded"), CASES, ids=[case[0] for case in CASES])
def test_an_encoding_is_decoded_or_refused_as_expected(
    name: str, described: Any, encoded: bytes
) -> None:
    if described == "INVALID":
        with pytest.raises(InvalidInput):
            rlp.decode(encoded)
    elif described == "VALID":
        assert rlp.encode(rlp.decode(encoded)) == encoded
    else:
        assert rlp.encode(item(described)) == encoded
        assert rlp.decode(encoded) == item(described)
