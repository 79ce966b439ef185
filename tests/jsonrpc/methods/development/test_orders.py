"""Each method gives the order that its tool means, with the arguments as the tool sends them."""

from __future__ import annotations

from typing import Any, Final

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.methods.development.arguments import parse_wei
from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.types import Recipient, Slot, home_key
from quarkparsec.wire.development import (
    AccountChange,
    ChangeAccount,
    Impersonate,
    Mine,
    Order,
    Restart,
    Rewind,
    SetMining,
    SetNextTime,
    ShiftTime,
    TakeSnapshot,
)
from tests.jsonrpc.cluster import Door
from tests.jsonrpc.owned_cluster import OwnedCluster

SOMEBODY: Final = Recipient(b"\xaa" * 20)
WHO: Final = "0x" + "aa" * 20
WORD: Final = "0x" + "2a".rjust(64, "0")


def change(**values: Any) -> Order:
    return ChangeAccount(AccountChange(SOMEBODY, home_key(SOMEBODY), **values))


SLOT_7: Final = change(words=((Slot(bytes(31) + b"\7"), b"\x2a"),))

ORDERS: Final[list[tuple[str, list[Any], list[Order], Any]]] = [
    ("evm_mine", [], [Mine(1, 1)], "0x0"),
    ("evm_mine", [1_900_000_000], [SetNextTime(1_900_000_000), Mine(1, 1)], "0x0"),
    ("evm_mine", [{"blocks": 3, "timestamp": None}], [Mine(3, 1)], "0x0"),
    ("hardhat_mine", [], [Mine(1, 1)], True),
    ("hardhat_mine", ["0x64", "0x3c"], [Mine(100, 60)], True),
    ("hardhat_mine", ["0x0"], [], True),
    ("anvil_mine", [5, 12], [Mine(5, 12)], True),
    ("evm_setAutomine", [False], [SetMining(at_once=False)], True),
    ("anvil_setAutomine", [True], [SetMining(at_once=True)], True),
    ("evm_setIntervalMining", [5_000], [SetMining(interval_ms=5_000)], True),
    ("anvil_setIntervalMining", [5], [SetMining(interval_ms=5_000)], True),
    ("evm_increaseTime", [3_600], [ShiftTime(3_600)], "4"),
    ("anvil_increaseTime", ["0xe10"], [ShiftTime(3_600)], "4"),
    ("evm_setNextBlockTimestamp", ["0x713fb300"], [SetNextTime(1_900_000_000)], True),
    ("anvil_setNextBlockTimestamp", [1_900_000_000], [SetNextTime(1_900_000_000)], True),
    ("evm_snapshot", [], [TakeSnapshot()], "0x4"),
    ("anvil_snapshot", [], [TakeSnapshot()], "0x4"),
    ("evm_revert", ["0x3"], [Rewind(3)], True),
    ("evm_revert", ["no number"], [Rewind(0)], True),
    ("anvil_revert", ["0x3"], [Rewind(3)], True),
    ("hardhat_reset", [], [Restart()], True),
    ("anvil_reset", [{}], [Restart()], True),
    ("hardhat_setBalance", [WHO, "0x100"], [change(balance=b"\1\0")], True),
    ("anvil_setBalance", [WHO, 256], [change(balance=b"\1\0")], True),
    ("hardhat_setNonce", [WHO, "0x9"], [change(nonce=9)], True),
    ("anvil_setNonce", [WHO, "0x9"], [change(nonce=9)], True),
    ("hardhat_setCode", [WHO, "0x6000"], [change(code=b"\x60\0")], True),
    ("anvil_setCode", [WHO, "0x"], [change(code=b"")], True),
    ("hardhat_setStorageAt", [WHO, "0x7", WORD], [SLOT_7], True),
    ("anvil_setStorageAt", [WHO, "0x" + "7".rjust(64, "0"), WORD], [SLOT_7], True),
    ("hardhat_impersonateAccount", [WHO], [Impersonate(SOMEBODY, True)], True),
    ("anvil_impersonateAccount", [WHO], [Impersonate(SOMEBODY, True)], True),
    ("hardhat_stopImpersonatingAccount", [WHO], [Impersonate(SOMEBODY, False)], True),
    ("anvil_stopImpersonatingAccount", [WHO], [Impersonate(SOMEBODY, False)], True),
    ("anvil_autoImpersonateAccount", [True], [Impersonate(None, True)], True),
]


@pytest.mark.parametrize(("method", "arguments", "orders", "answer"), ORDERS)
def test_a_method_gives_its_orders(
    method: str, arguments: list[Any], orders: list[Order], answer: object
) -> None:
    cluster = OwnedCluster()
    cluster.answer = 4
    assert Door(cluster, methods=DEVELOPMENT_METHODS).request(method, *arguments) == answer
    assert cluster.orders == orders


@pytest.mark.parametrize(
    ("method", "arguments"),
    [
        ("hardhat_reset", [{"forking": {"jsonRpcUrl": "http://localhost"}}]),
        ("hardhat_mine", [2**42]),
        ("evm_setAutomine", ["true"]),
        ("hardhat_setBalance", [WHO, -1]),
        ("hardhat_setStorageAt", [WHO, "0x7"]),
    ],
)
def test_malformed_arguments_give_no_order(method: str, arguments: list[Any]) -> None:
    cluster = OwnedCluster()
    error = Door(cluster, methods=DEVELOPMENT_METHODS).refusal(method, *arguments)
    assert error["code"] == -32602
    assert cluster.orders == []


def test_a_balance_in_a_json_number_fits_a_word_too() -> None:
    with pytest.raises(InvalidInput):
        parse_wei(2**256)
