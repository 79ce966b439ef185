"""State overrides and block overrides, as tools send them."""

from typing import Any

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.overrides import parse_block_overrides, parse_state_overrides
from quarkparsec.jsonrpc.limits import OVERRIDE_BYTES_MAX
from quarkparsec.types import Gas, Hash32, Recipient, Slot
from quarkparsec.wire.amounts import Amount
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides

ADDRESS, OTHER = "0x" + "ab" * 20, "0x" + "01" * 20
AT, OTHER_AT = Recipient(b"\xab" * 20), Recipient(b"\x01" * 20)
WORD = "0x" + "02" * 32


def test_accounts_are_read_with_everything_that_can_be_assumed_about_them() -> None:
    state = {
        "nonce": "0x1",
        "balance": "0x100",
        "code": "0x6000",
        "state": {WORD: WORD},
        "movePrecompileToAddress": OTHER,
    }
    diff = {"stateDiff": {WORD: WORD}, "balance": None}
    words = {Slot(b"\x02" * 32): Hash32(b"\x02" * 32)}
    assert parse_state_overrides({ADDRESS: state, OTHER: diff}) == (
        AccountOverride(OTHER_AT, storage=words),
        AccountOverride(AT, 1, Amount(b"\x01\x00"), b"\x60\x00", words, True, OTHER_AT),
    )
    assert parse_state_overrides({}) == ()


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"state": {}, "stateDiff": {}}, f"account {ADDRESS} has both 'state' and 'stateDiff'"),
        ({"stateDiff": {"0x1": WORD}}, "stateDiff: hex string has length 1, want 64"),
        ({"balance": 5}, "balance: expected a hex string"),
        ([], "expected an object"),
        ({"code": "0x" + "00" * 122_881}, "code: code size 122881, limit 122880"),
    ],
)
def test_a_malformed_account_is_refused(fields: Any, words: str) -> None:
    with pytest.raises(InvalidInput, match=words):
        parse_state_overrides({ADDRESS: fields})


def test_all_overrides_together_have_a_limit() -> None:
    code = "0x" + "00" * 49_152
    accounts = {
        f"0x{number:040x}": {"code": code} for number in range(OVERRIDE_BYTES_MAX // 49_152 + 1)
    }
    with pytest.raises(InvalidInput, match="overrides are too large"):
        parse_state_overrides(accounts)


def test_a_block_is_read_with_new_and_old_names() -> None:
    wanted = BlockOverrides(
        number=1,
        timestamp=2,
        gas_limit=Gas(3),
        coinbase=AT,
        prevrandao=Hash32(b"\x02" * 32),
        base_fee=Amount(b"\x05"),
        blob_base_fee=Amount(b""),
    )
    rest = {"number": "0x1", "time": "0x2", "gasLimit": "0x3", "blobBaseFee": "0x0"}
    new = {"feeRecipient": ADDRESS, "prevRandao": WORD, "baseFeePerGas": "0x5"}
    old = {"coinbase": ADDRESS, "random": WORD, "baseFee": "0x5", "difficulty": "0x9"}
    assert parse_block_overrides(rest | new) == parse_block_overrides(rest | old) == wanted
    assert parse_block_overrides({"withdrawals": None}) == BlockOverrides()


def test_a_call_has_no_withdrawals() -> None:
    withdrawals = [{"index": "0x0"}]
    with pytest.raises(InvalidInput, match='"withdrawals" is not supported'):
        parse_block_overrides({"withdrawals": withdrawals})


def test_a_block_is_read_as_anvil_reads_it() -> None:
    given = {"blockNumber": "0x1", "timestamp": "0x2", "blockHash": {"10": WORD, "0x10": WORD}}
    block_hash = Hash32(b"\x02" * 32)
    hashes = ((10, block_hash), (16, block_hash))
    assert parse_block_overrides(given) == BlockOverrides(1, 2, block_hashes=hashes)


@pytest.mark.parametrize(
    "hashes", [WORD, {"9" * 20: WORD}, {"1": "0x1"}, dict.fromkeys(map(str, range(257)), WORD)]
)
def test_malformed_block_hashes_are_refused(hashes: object) -> None:
    with pytest.raises(InvalidInput, match="blockHash: "):
        parse_block_overrides({"blockHash": hashes})
