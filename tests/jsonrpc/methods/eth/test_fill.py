"""eth_fillTransaction."""

import pytest
import rlp

from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.jsonrpc.fees import TIP_MIN
from tests.jsonrpc import execution_apis
from tests.jsonrpc.accounts import ALICE, BOB, CHAIN_ID, REFUSER, TOKEN, text
from tests.jsonrpc.history import LISTED, NEXT_PAYMENT

CALL = {"from": ALICE.address, "to": text(TOKEN), "data": "0x1234"}
SIGNED = {
    "chainId": "0x0",
    "address": CALL["to"],
    "nonce": "0x0",
    "yParity": "0x1",
    "r": "0x1",
    "s": "0x1",
}
KINDS = [
    ({"gasPrice": "0xffffffffff"}, 0),
    ({"type": "0x0"}, 0),
    ({"gasPrice": "0xffffffffff", "accessList": LISTED}, 1),
    ({}, 2),
    ({"to": None, "data": "0x00", "accessList": LISTED}, 2),
    ({"authorizationList": [SIGNED]}, 4),
]


def fill(door, **fields: object) -> dict[str, str]:
    return door.request("eth_fillTransaction", CALL | fields)["tx"]


def test_what_is_missing_is_what_the_other_methods_quote(door, chain) -> None:
    chain.send(NEXT_PAYMENT)
    estimates = chain.spy("estimate_gas")
    filled, price = fill(door, to=text(BOB), data="0x"), int(door.request("eth_gasPrice"), 16)
    assert (filled["nonce"], filled["gas"], filled["chainId"]) == (
        "0x7",
        hex(21_000),
        hex(CHAIN_ID),
    )
    assert int(filled["maxPriorityFeePerGas"], 16) == TIP_MIN
    assert int(filled["maxFeePerGas"], 16) == 2 * price - TIP_MIN
    assert estimates.call_args.args[0].max_fee_per_gas == int(filled["maxFeePerGas"], 16)
    assert int(fill(door, type="0x0")["gasPrice"], 16) == price


def test_what_is_given_stays_and_needs_no_estimate(door) -> None:
    given = {"nonce": "0x0", "gas": "0x9999", "maxFeePerGas": "0x7", "value": "0x3"}
    filled = fill(door, to=text(REFUSER), **given)
    assert filled.items() >= {**given, "maxPriorityFeePerGas": "0x7"}.items()


@pytest.mark.parametrize(("fields", "kind"), KINDS[:-1])
def test_a_wallet_signs_what_raw_encodes(door, fields: dict, kind: int) -> None:
    answer = door.request("eth_fillTransaction", CALL | fields)
    wanted = {
        name: value
        for name, value in answer["tx"].items()
        if name not in ("from", "input", "type")
    }
    if kind == 2:
        assert wanted.pop("gasPrice") is None
    wanted = {
        name: int(value, 16) if isinstance(value, str) and name != "to" else value
        for name, value in wanted.items()
    }
    wanted["to"] = TOKEN if wanted["to"] else b""
    raw = bytes(ALICE.sign_transaction(wanted | {"data": answer["tx"]["input"]}).raw_transaction)
    assert decode_transaction(raw).type == int(answer["tx"]["type"], 16) == kind
    unsigned = bytes.fromhex(answer["raw"][2:])
    start = int(kind > 0)
    assert unsigned[:start] == raw[:start]
    assert rlp.decode(unsigned[start:]) == [*rlp.decode(raw[start:])[:-3], b"", b"", b""]


@pytest.mark.slow
@execution_apis.needed
@pytest.mark.parametrize(("fields", "kind"), KINDS)
def test_each_type_has_the_published_shape(door, fields: dict, kind: int) -> None:
    answer = door.request("eth_fillTransaction", CALL | fields)
    assert answer["tx"]["type"] == hex(kind)
    assert execution_apis.complaint("eth_fillTransaction", answer) is None


def test_a_revert_is_told_as_by_an_estimate(door) -> None:
    error = {"code": 3, "message": "execution reverted", "data": CALL["data"]}
    assert door.refusal("eth_fillTransaction", CALL | {"to": text(REFUSER)}) == error


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"chainId": "0x1"}, "chainId does not match"),
        ({"to": None, "data": None}, "contract creation without any data"),
        ({"to": None, "authorizationList": [SIGNED]}, "cannot be used to create"),
        ({"maxPriorityFeePerGas": hex(2**256 - 1)}, "higher than 2^256-1"),
        ({"gasPrice": "0x0"}, "gasPrice must be non-zero"),
        ({"maxFeePerGas": "0x0", "gas": "0x9999"}, "maxFeePerGas must be non-zero"),
        (
            {
                "type": "0x0",
                "gasPrice": "0x2",
                "maxFeePerGas": "0x3",
                "maxPriorityFeePerGas": "0x1",
            },
            "has no maxFeePerGas",
        ),
        ({"type": "0x3"}, "type not supported"),
    ],
)
def test_what_nobody_could_send_is_refused(door, fields: dict, words: str) -> None:
    assert words in door.refusal("eth_fillTransaction", CALL | fields)["message"]
