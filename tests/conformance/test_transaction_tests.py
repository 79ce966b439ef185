"""Ethereum's TransactionTests: we accept the same transactions, with the same sender, hash and gas.

The expected result is that of the newest fork in each test; the rules didn't change up to Cancun.

Two of our rules are stricter, and only they may refuse a transaction that the tests accept: a transaction must name
its chain (EIP-155) and fit geth's pool (128 KiB).
"""

from __future__ import annotations

from typing import Any

import pytest

from quarkparsec.chain.fees import intrinsic_gas
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.errors import InvalidInput, Rejected
from tests.checkouts import ETHEREUM_TESTS
from tests.conformance.state_case import MAINNET, octets
from tests.conformance.vectors import json_files

pytestmark = [ETHEREUM_TESTS.needed, pytest.mark.computing]

FORKS = ("Cancun", "Shanghai", "London")


def newest(result: dict[str, Any]) -> dict[str, Any]:
    expected: dict[str, Any] = next(result[fork] for fork in FORKS if fork in result)
    return expected


CASES = [
    (f"{path}:{name}", test["txbytes"], newest(test["result"]))
    for path, tests in json_files("TransactionTests")
    for name, test in tests.items()
]
OUR_OWN_RULES = ("only replay-protected", "oversized data")


def accept(raw: bytes) -> Transaction:
    """Decode a transaction and apply the checks that the tests call validity. We make them when a transaction
    arrives."""
    transaction = decode_transaction(raw)
    if transaction.chain_id != MAINNET:
        raise Rejected("invalid chain id for signer")
    if transaction.gas_limit < intrinsic_gas(transaction, "cancun"):
        raise Rejected("intrinsic gas too low")
    return transaction


def accepted(raw: bytes) -> Transaction | None:
    """The expected result, or None if one of our stricter rules applies."""
    try:
        return accept(raw)
    except Rejected as refused:
        if str(refused).startswith(OUR_OWN_RULES):
            return None
        raise


def test_the_suite_is_not_empty() -> None:
    assert len(CASES) > 200


@pytest.mark.parametrize(("name", "txbytes", "expected"), CASES, ids=[case[0] for case in CASES])
def test_a_transaction_is_accepted_or_refused_as_expected(
    name: str, txbytes: str, expected: dict[str, Any]
) -> None:
    if "exception" in expected:
        with pytest.raises((Rejected, InvalidInput)):
            accept(octets(txbytes))
        return
    transaction = accepted(octets(txbytes))
    if transaction is None:
        return
    assert transaction.hash.hex() == expected["hash"][2:]
    assert transaction.sender.hex() == expected["sender"][2:]
    assert intrinsic_gas(transaction, "cancun") == int(expected["intrinsicGas"], 16)
