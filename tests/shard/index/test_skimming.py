"""Skimming a row gives what decoding it gives."""

import random
import struct
from zlib import crc32

import pytest
from msgspec import msgpack

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.log import Log, LogFilter
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.errors import Corrupt
from quarkparsec.kernels.running import borrowed
from quarkparsec.shard.blocks.rows import StoredTransaction, entry_in
from quarkparsec.shard.index import skimming
from quarkparsec.shard.index.postings import Postings
from quarkparsec.shard.index.segments import ACCOUNT, BUCKETS, TERM_BITS, log_clauses
from tests.chain import signed
from tests.kernels.modes import as_python, in_both_modes
from tests.shard.blocks.entry_rows import entry_row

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


def postings_in(rows, is_untraced):
    with borrowed(Postings, sum(map(len, rows))) as kernel:
        has_run_code = kernel.collect(msgpack.encode(rows), 7, is_untraced)
        return has_run_code, set(struct.iter_unpack(">BI", kernel.results.since(0)))


@in_both_modes
@pytest.mark.parametrize("is_untraced", [False, True])
@pytest.mark.parametrize(("logs", "gas_used"), [((), 21_000), (LOGS, 21_001)])
def test_the_kernel_finds_the_terms_by_which_a_search_looks(mode, is_untraced, logs, gas_used):
    rows, terms = zip(*[row_of(raw, logs, 5, gas_used) for raw in RAWS], strict=True)
    of_logs = {crc32(log.recipient, ACCOUNT) for log in logs if is_untraced}
    for log in logs:
        wanted = LogFilter(frozenset([log.recipient]), tuple(frozenset([it]) for it in log.topics))
        of_logs.update(clause[0] for clause in log_clauses(wanted))
    expected = {
        (term % BUCKETS, term & TERM_BITS | number)
        for number, target in enumerate(terms, 7)
        for term in (crc32(b"s" * 20, ACCOUNT), crc32(target, ACCOUNT), *of_logs)
    }
    with mode(Postings):
        assert postings_in(rows, is_untraced) == (bool(logs), expected)


def test_the_kernel_meets_a_damaged_row_as_python_does():
    dice, (row, _), faults = random.Random(0), row_of(RAWS[6], LOGS[6:9], 0, 50_000), 0

    def outcome(damaged):
        try:
            with skimming.malformed_rows_as_corrupt():
                return postings_in([damaged], False)
        except Corrupt:
            return None

    for _ in range(400):
        at = dice.randrange(len(row))
        damaged = row[:at] + dice.choice((b"", dice.randbytes(1) + row[at + 1 :], b"\xff" * 9))
        with as_python(Postings):
            expected = outcome(damaged)
        assert outcome(damaged) == expected
        faults += expected is None
    assert 100 < faults < 400


@pytest.mark.parametrize("number", range(len(RAWS)))
@pytest.mark.parametrize("before", [0, 200, 70_000, 2**24, 2**31])
def test_an_entry_is_read_by_its_offsets_as_decoding_reads_it(number, before):
    for abandoned_gas in (0, 5):
        entry = BodyEntry(RAWS[number], b"s" * 20, before, abandoned_gas)
        assert entry_in(entry_row(StoredTransaction(entry, b"receipt", before % 999))) == entry


def test_a_row_that_is_cut_short_is_corrupt():
    row, _ = row_of(RAWS[0], (), 0, 21_000)
    with pytest.raises(Corrupt, match="malformed"), skimming.malformed_rows_as_corrupt():
        skimming.skim(row[:100])
