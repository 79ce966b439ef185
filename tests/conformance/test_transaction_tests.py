"""Ethereum's TransactionTests: we accept the same transactions, with the same sender, hash and gas.

The expected result is that of the newest fork in each test; the rules didn't change up to Cancun.

Each transaction is decoded as a gateway does it, and judged by a real pool.
"""

from typing import Any

import pytest

from quarkparsec.chain.fees import intrinsic_gas
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.account import Account
from quarkparsec.types import WORD_MAX, Epoch, home_key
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
RULES = AdmissionRules(MAINNET, "cancun", 2**64 - 1, 2**64 - 1, bytes(20), takes_unprotected=True)
"""The tests know no block, so these rules limit neither gas nor prices."""
UNPAYABLE = "TransactionWithHighValue"
"""The tests know no balance either. This valid transaction costs over 2^256 wei, which no account can have."""


def accept(raw: bytes) -> Transaction:
    """Decode a transaction, and add it to an empty pool. Its sender has the right nonce, and all ether."""
    transaction = decode_transaction(raw, cluster=MAINNET)
    key = home_key(transaction.sender)
    account = Account(transaction.nonce, WORD_MAX, EMPTY_TRIE_ROOT, EMPTY_HASH, key)
    return Pool(RULES).add(Candidate(transaction, key), account, 0, Epoch(1)).transaction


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
    if name.endswith(f":{UNPAYABLE}"):
        with pytest.raises(Rejected, match="required balance exceeds 256 bits"):
            accept(octets(txbytes))
        return
    transaction = accept(octets(txbytes))
    assert transaction.hash.hex() == expected["hash"][2:]
    assert transaction.sender.hex() == expected["sender"][2:]
    assert intrinsic_gas(transaction, "cancun") == int(expected["intrinsicGas"], 16)
