"""The journal of the pools: what it writes, and what can be read of it."""

import math
from functools import cache

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool import journal as journal_module
from quarkparsec.shard.txpool.journal import FRAME_TRANSACTIONS_MAX, JOURNAL_SLACK_BYTES, Journal
from quarkparsec.shard.txpool.stranded import Stranded
from quarkparsec.types import Hash32, Recipient, ShardKey
from tests.chain.genesis_text import text
from tests.system.attacks.forging import typed

GENESIS = parse_genesis(text())


@cache
def waiting(nonce, arrived_ms=0, size_bytes=0):
    raw = typed(nonce=nonce, data=bytes(size_bytes), chain_id=GENESIS.chain_id)
    transaction = decode_transaction(raw, cluster=GENESIS.chain_id)
    return Stranded(Candidate(transaction, ShardKey(nonce), bool(nonce % 2)), arrived_ms)


class File:
    """A journal with its file."""

    def __init__(self):
        self.journal, self.contents, self.written_bytes = Journal(GENESIS), b"", 0

    def update(self, pool, due_ms=math.inf):
        write = self.journal.update(pool, due_ms, 0)
        if write is not None:
            pieces = b"".join(write.pieces or ())
            self.contents = pieces if write.is_whole else self.contents + pieces
            self.written_bytes += len(pieces)
        return self

    def read(self):
        return read(self.contents).stranded if self.contents else []


def read(contents, **options):
    return Journal(GENESIS).read(contents, 0, **options)


@given(st.lists(st.sets(st.integers(0, 7))), st.sampled_from([0, JOURNAL_SLACK_BYTES]))
def test_the_file_has_what_was_waiting_last(pools, slack_bytes):
    file = File()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(journal_module, "JOURNAL_SLACK_BYTES", slack_bytes)
        for nonces in pools:
            pool = [waiting(each) for each in sorted(nonces)]
            assert sorted(file.update(pool).read(), key=lambda it: it.candidate.frame_key) == pool


def test_the_age_and_the_replacements_outlive_a_clock_that_begins_anew():
    saved = waiting(0, arrived_ms=500)._replace(replaced=(Hash32(bytes(32)),))
    write = Journal(GENESIS).update([saved], math.inf, clock_ahead_ms=10_000)
    found = Journal(GENESIS).read(b"".join(write.pieces), clock_ahead_ms=12_000)
    assert found == ([saved._replace(arrived_ms=-1_500)], False)


def test_a_transaction_that_leaves_before_it_is_due_is_never_written():
    file = File()
    for second in range(1, 5):
        file.update([waiting(second, arrived_ms=second * 1_000)], due_ms=second * 1_000 - 1)
    assert file.written_bytes == 0
    assert file.update([waiting(4, arrived_ms=4_000)], due_ms=4_000).read() == [waiting(4, 4_000)]


def test_a_saved_transaction_stays_when_it_enters_another_pool():
    file = File().update([waiting(0)])
    assert file.update([waiting(0, arrived_ms=9_000)], due_ms=8_000).read() == [waiting(0)]


@pytest.mark.slow
def test_the_writes_grow_with_what_arrives_and_not_with_what_waits():
    stuck, file, size_bytes = [waiting(each, 0, 20_000) for each in range(50)], File(), 20_000
    file.update(stuck)
    assert file.journal.update(stuck, math.inf, 0) is None
    for nonce in range(50, 350):
        file.update([*stuck, waiting(nonce, 0, size_bytes)])
        assert len(file.contents) < 2.2 * 51 * size_bytes + JOURNAL_SLACK_BYTES
    assert file.written_bytes < 2 * 350 * size_bytes


def test_a_write_of_several_frames_names_what_has_left_only_once():
    gone, *pool = [waiting(each) for each in range(FRAME_TRANSACTIONS_MAX + 2)]
    file = File().update([gone])
    before = file.contents
    assert file.update(pool).read() == pool
    assert file.contents.removeprefix(before).count(gone.hash) == 1


def test_after_a_failed_write_the_next_one_is_whole():
    file = File().update([waiting(0)])
    file.contents += b"torn"
    file.journal.write_failed()
    assert read(file.update([waiting(0)]).contents) == ([waiting(0)], False)


def test_a_truncated_file_has_its_whole_frames():
    file = File().update([waiting(0)])
    first_bytes = len(file.contents)
    whole = file.update([waiting(0), waiting(1)]).contents
    for end in range(first_bytes + 1, len(whole)):
        assert read(whole[:end]) == ([waiting(0)], True)
    assert all(read(whole[:end]).stranded == [] for end in range(first_bytes))
    assert read(whole + bytes(100)) == ([waiting(0), waiting(1)], True)


def test_any_flipped_bit_is_noticed():
    whole = File().update([waiting(0)]).contents
    for at in range(len(whole)):
        assert read(whole[:at] + bytes((whole[at] ^ 1,)) + whole[at + 1 :]) == ([], True)


def test_a_damaged_frame_costs_only_its_own_transactions():
    pool = [waiting(each) for each in range(FRAME_TRANSACTIONS_MAX + 2)]
    damaged = File().update(pool).contents.replace(pool[3].hash, bytes(32))
    assert read(damaged) == (pool[FRAME_TRANSACTIONS_MAX:], True)


def test_the_journal_of_another_chain_has_nothing():
    other = parse_genesis(text(timestamp="0x7"))
    assert Journal(other).read(File().update([waiting(0)]).contents, 0) == ([], True)


def test_only_a_development_chain_believes_a_sender_who_has_not_signed():
    honest = waiting(1)
    raw = honest.candidate.transaction.raw
    claimed = decode_transaction(raw, Recipient(b"\7" * 20), cluster=GENESIS.chain_id)
    forged = honest._replace(candidate=replace(honest.candidate, transaction=claimed))
    contents = File().update([waiting(0), forged]).contents
    assert read(contents) == ([waiting(0)], True)
    assert read(contents, is_signed=False) == ([waiting(0), forged], False)
