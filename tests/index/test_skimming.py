"""Skimming a row gives what decoding it gives."""

import pytest

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.log import Log
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Corrupt
from quarkparsec.index import skimming
from quarkparsec.shard.blocks.rows import StoredTransaction, entry_row
from tests.chain import signed

CONTRACT = b"c" * 20
LOGS = tuple(
    Log(bytes([size % 256]) * 20, (b"t" * 32, bytes(32), b"\xff" * 32, b"u" * 32)[:count], data)
    for count in range(5)
    for size, data in enumerate((b"", b"\0", b"\x80", b"d" * 55, b"d" * 56, b"d" * 70_000))
)
KINDS = (signed.sign_legacy, signed.sign_access_list, signed.sign_dynamic_fee, signed.sign_native)
RAWS = [
    *(sign(**fields) for sign in KINDS for fields in ({}, {"to": b""}, {"data": b"x" * 66_000})),
    *(sign(nonce=0, gas=2**63, value=0) for sign in KINDS),
    signed.sign_set_code(),
    bytes.fromhex("cb 80 01 825208 80 80 80 1b 01 01"),  # as short as a transaction can be
]


def row_of(raw, logs, logs_before, gas_used):
    to = decode_transaction(raw, b"s" * 20, cluster=1).to
    receipt = Receipt(0x51, 0, 2**40, b"", logs, gas_used, 2**200, None if to else CONTRACT)
    entry = BodyEntry(raw, b"s" * 20, logs_before, logs_before)
    return entry_row(
        StoredTransaction(entry, receipt.encode_stored(), logs_before)
    ), to or CONTRACT


@pytest.mark.parametrize("number", range(len(RAWS)))
@pytest.mark.parametrize(
    ("logs", "before", "gas_used"), [((), 0, 21_000), (LOGS[:1], 5, 21_001), (LOGS, 70_000, 10**7)]
)
def test_every_kind_of_transaction_and_log_is_read(number, logs, before, gas_used):
    row, target = row_of(RAWS[number], logs, before, gas_used)
    *parties, at = skimming.skim(row)
    assert parties == [b"s" * 20, target, gas_used != 21_000]
    assert (skimming.signed_transaction(row), skimming.logs_before(row)) == (RAWS[number], before)
    found = [
        (
            address,
            tuple(row[each : each + 32] for each in topics),
            skimming.data_of(row, topics, end),
        )
        for address, topics, end in skimming.skim_logs(row, at)
    ]
    assert found == list(logs)


def test_a_row_that_is_cut_short_is_corrupt():
    row, _ = row_of(RAWS[0], (), 0, 21_000)
    with pytest.raises(Corrupt, match="malformed"), skimming.whole_rows():
        skimming.skim(row[:100])
