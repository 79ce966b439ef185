"""Alike calls of a batch get their storage words together, and answer as if each had read its own."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import pytest

from cluster.slave import sandbox
from quarkparsec.calls.batch import execute_quickly
from quarkparsec.calls.messages import (
    Get,
    GetWords,
    SandboxRead,
    SandboxTask,
    Scan,
    parameters_of,
)
from quarkparsec.calls.remote_reader import KnownRows, RemoteReader
from quarkparsec.crypto.keccak import keccak
from quarkparsec.limits import READ_AHEAD_WORDS_MAX
from quarkparsec.queries.accounts import Lend
from quarkparsec.state.tables import (
    HEAD_KEY,
    PLACE_KEY,
    STORAGE,
    diff_keys,
    encode_epoch,
    storage_key,
)
from quarkparsec.types import Epoch, Gas, Recipient, ShardId, ShardKey, Slot
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.queries import BatchCalls, BlockEnvironment, SimpleCall
from tests.calls.cluster_in_memory import first_stores, genesis_with
from tests.runners.assembler import assemble, returning

TOKEN = Recipient(b"t" * 20)
HOLDERS = range(1, 21)
BALANCE = "4 CALLDATALOAD 0 MSTORE 7 32 MSTORE 64 0 SHA3 SLOAD"
"""The word of the first argument in a mapping."""


def word(number: int) -> bytes:
    return number.to_bytes(32, "big")


def slot_of(holder: int) -> Slot:
    return Slot(keccak(word(holder) + word(7)))


def no_other_shard(query: Lend) -> EntryCopy:
    raise AssertionError(query)


class Slave:
    """Has a contract in which each holder has ten times its number, and notes the queries for storage."""

    def __init__(self, program: str) -> None:
        storage = {f"0x{slot_of(each).hex()}": f"0x{word(10 * each).hex()}" for each in HOLDERS}
        code = assemble(f"{program} {returning(1)}")
        self._genesis = genesis_with({TOKEN: {"code": f"0x{code.hex()}", "storage": storage}}, 1)
        self.store = first_stores(self._genesis)[ShardId(0)]
        self.queries: list[Get | GetWords] = []
        self._known = KnownRows()

    def run(self, holders: Sequence[int], client: str = "client") -> list[int]:
        """What the contract returns for each holder at genesis."""
        calls = [
            (
                SimpleCall(Recipient(bytes(20)), TOKEN, Gas(99_000), b"func" + word(each)),
                ShardKey(0),
            )
            for each in holders
        ]
        query = BatchCalls(0, 1, calls, BlockEnvironment(0, 1, b"", bytes(32), bytes(32)), client)
        head, place = (self.store.get(key) or b"" for key in (HEAD_KEY, PLACE_KEY))
        reader = RemoteReader(SandboxTask(query, head, place), self._known, self._answer)
        chain = parameters_of(self._genesis)
        answer = execute_quickly(chain, reader, no_other_shard, query, lambda: False)
        return [int.from_bytes(each or b"failed", "big") for each in answer.outputs]

    def _answer(self, query: SandboxRead) -> object:
        assert isinstance(query, Get | GetWords | Scan)
        if isinstance(query, GetWords) or (
            isinstance(query, Get) and query.key.startswith(STORAGE)
        ):
            self.queries.append(query)
        return asyncio.run(sandbox._read(self.store, query))[0]


@pytest.fixture(autouse=True)
def ample_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sandbox, "READ_AHEAD_MS", 60_000)


def test_only_the_first_call_of_a_function_asks_for_its_own_word() -> None:
    slave = Slave(BALANCE)
    assert slave.run([*HOLDERS, 99]) == [*(10 * each for each in HOLDERS), 0]
    assert [type(each) for each in slave.queries] == [Get, GetWords]


def test_a_later_batch_of_the_same_client_asks_for_all_its_words_together() -> None:
    slave = Slave(BALANCE)
    slave.run(HOLDERS[:5])
    slave.queries.clear()
    assert slave.run(HOLDERS[5:10]) == [60, 70, 80, 90, 100]
    assert [type(each) for each in slave.queries] == [GetWords]
    slave.run(HOLDERS[10:], "another client")
    assert [type(each) for each in slave.queries] == [GetWords, Get, GetWords]


def test_a_prediction_that_was_wrong_is_made_anew_in_the_next_batch() -> None:
    """Holders up to 10 are in another mapping."""
    slave = Slave(BALANCE.replace(" 7 ", " 10 4 CALLDATALOAD GT 7 MUL "))
    assert slave.run([1, 2, 3, 4]) + slave.run([11, 12, 13, 14]) == [0] * 4 + [110, 120, 130, 140]
    slave.queries.clear()
    assert slave.run([15, 16, 17, 18]) == [150, 160, 170, 180]
    assert [type(each) for each in slave.queries] == [Get, GetWords]


def test_a_slave_without_time_reads_one_word_for_each_query(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sandbox, "READ_AHEAD_MS", -1)
    slave = Slave(BALANCE)
    assert slave.run(HOLDERS) == [10 * each for each in HOLDERS]
    assert len(slave.queries) == len(HOLDERS)


def test_a_wrong_prediction_changes_no_answer() -> None:
    squared = BALANCE.replace("CALLDATALOAD", "CALLDATALOAD DUP1 MUL")
    slave = Slave(squared)
    assert slave.run([1, 2, 3, 4, 5]) == [10, 40, 90, 160, 0]
    assert GetWords in map(type, slave.queries)


def test_words_are_read_as_they_were_after_the_block_of_the_batch() -> None:
    slave, key = Slave(BALANCE), storage_key(TOKEN, slot_of(3))
    (diff,) = diff_keys([key], Epoch(1))
    head = encode_epoch(1) + bytes(32)
    slave.store.write({key: b"\xff", diff: bytes([30]), HEAD_KEY: head}, sync=False)
    assert slave.run([1, 2, 3, 4]) == [10, 20, 30, 40]
    assert GetWords in map(type, slave.queries)


def test_calls_that_use_many_words_are_not_prediction() -> None:
    others = " ".join(f"{slot} SLOAD POP" for slot in range(READ_AHEAD_WORDS_MAX))
    slave = Slave(f"{others} {BALANCE}")
    assert slave.run(HOLDERS) == [10 * each for each in HOLDERS]
    assert GetWords not in map(type, slave.queries)
