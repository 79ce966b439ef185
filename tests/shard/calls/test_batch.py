"""Alike calls of a batch get their storage words together, and answer as if each had read its own."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.limits import READ_AHEAD_WORDS_MAX
from quarkparsec.runners.evm import call
from quarkparsec.shard.calls import batch
from quarkparsec.shard.calls.messages import (
    Get,
)
from quarkparsec.shard.queries.accounts import LendMany
from quarkparsec.shard.queries.table import decode_query
from quarkparsec.state.tables import (
    HEAD_KEY,
    STORAGE,
    diff_keys,
    encode_epoch,
    storage_key,
)
from quarkparsec.types import Epoch, Gas, Recipient, ShardId, ShardKey, Slot
from quarkparsec.wire.queries import BlockEnvironment, QueryRequest, ReadOnlyCall, SimpleCall
from tests.runners.assembler import assemble, returning
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.spies import spy

TOKEN = Recipient(b"t" * 20)
HOLDERS = range(1, 21)
BALANCE = "4 CALLDATALOAD 0 MSTORE 7 32 MSTORE 64 0 SHA3 SLOAD"
"""The word of the first argument in a mapping."""


def word(number: int) -> bytes:
    return number.to_bytes(32, "big")


def slot_of(holder: int) -> Slot:
    return Slot(keccak(word(holder) + word(7)))


class Slave(ClusterInMemory):
    """Has a contract in which each holder has ten times its number, and notes the queries for storage."""

    def __init__(self, program: str) -> None:
        storage = {f"0x{slot_of(each).hex()}": f"0x{word(10 * each).hex()}" for each in HOLDERS}
        code = assemble(f"{program} {returning(1)}")
        genesis = genesis_with({TOKEN: {"code": f"0x{code.hex()}", "storage": storage}}, 1)
        super().__init__(genesis, first_stores(genesis))
        self.store = self.stores[ShardId(0)]
        self.queries: list[Get | LendMany] = []

    def run(self, holders: Sequence[int], client: str = "client") -> list[int]:
        """What the contract returns for each holder at genesis."""
        return list(map(int.from_bytes, self.outcomes(holders, client)))

    def outcomes(self, holders: Sequence[int], client: str = "client", out_of_time=lambda: False):
        (first, _), *others = [
            (
                SimpleCall(Recipient(bytes(20)), TOKEN, Gas(99_000), b"func" + word(each)),
                ShardKey(0),
            )
            for each in holders
        ]
        environment = BlockEnvironment(0, 1, b"", bytes(32), bytes(32))
        query = ReadOnlyCall(
            0,
            1,
            message(first.sender, TOKEN, 0, data=first.data),
            environment,
            client,
            others=others,
        )
        self.start_timer = lambda _: out_of_time
        return self.request(query).outcomes

    def _reply(self, snapshot, asked: object) -> object:
        if isinstance(asked, QueryRequest):
            self.queries.append(decode_query(asked.query))
        elif isinstance(asked, Get) and asked.key.startswith(STORAGE):
            self.queries.append(asked)
        return super()._reply(snapshot, asked)


def test_only_the_first_call_of_a_function_asks_for_its_own_word() -> None:
    slave = Slave(BALANCE)
    assert slave.run([*HOLDERS, 99]) == [*(10 * each for each in HOLDERS), 0]
    assert [type(each) for each in slave.queries] == [Get, LendMany]


def test_a_later_batch_of_the_same_client_asks_for_all_its_words_together() -> None:
    slave = Slave(BALANCE)
    slave.run(HOLDERS[:5])
    slave.queries.clear()
    assert slave.run(HOLDERS[5:10]) == [60, 70, 80, 90, 100]
    assert [type(each) for each in slave.queries] == [LendMany]
    slave.run(HOLDERS[10:], "another client")
    assert [type(each) for each in slave.queries] == [LendMany, Get, LendMany]


def test_a_prediction_that_was_wrong_is_made_anew_in_the_next_batch() -> None:
    """Holders up to 10 are in another mapping."""
    slave = Slave(BALANCE.replace(" 7 ", " 10 4 CALLDATALOAD GT 7 MUL "))
    assert slave.run([1, 2, 3, 4]) + slave.run([11, 12, 13, 14]) == [0] * 4 + [110, 120, 130, 140]
    slave.queries.clear()
    assert slave.run([15, 16, 17, 18]) == [150, 160, 170, 180]
    assert [type(each) for each in slave.queries] == [Get, LendMany]


def test_a_wrong_prediction_changes_no_answer() -> None:
    squared = BALANCE.replace("CALLDATALOAD", "CALLDATALOAD DUP1 MUL")
    slave = Slave(squared)
    assert slave.run([1, 2, 3, 4, 5]) == [10, 40, 90, 160, 0]
    assert LendMany in map(type, slave.queries)


def test_words_are_read_as_they_were_after_the_block_of_the_batch() -> None:
    slave, key = Slave(BALANCE), storage_key(TOKEN, slot_of(3))
    (diff,) = diff_keys([key], Epoch(1))
    head = encode_epoch(1) + bytes(32)
    slave.store.write({key: b"\xff", diff: bytes([30]), HEAD_KEY: head}, sync=False)
    assert slave.run([1, 2, 3, 4]) == [10, 20, 30, 40]
    assert LendMany in map(type, slave.queries)


def test_calls_that_use_many_words_are_not_prediction() -> None:
    others = " ".join(f"{slot} SLOAD POP" for slot in range(READ_AHEAD_WORDS_MAX))
    slave = Slave(f"{others} {BALANCE}")
    assert slave.run(HOLDERS) == [10 * each for each in HOLDERS]
    assert LendMany not in map(type, slave.queries)


@pytest.mark.parametrize("is_in_time", [True, False])
def test_a_function_that_reads_or_takes_too_much_is_explained_once(
    monkeypatch, is_in_time
) -> None:
    others = " ".join(f"{slot} SLOAD POP" for slot in range(READ_AHEAD_WORDS_MAX))
    slave, explained = Slave(f"{others} {BALANCE}"), spy(monkeypatch, batch, "profile_call")
    slave.outcomes(HOLDERS[:5], out_of_time=lambda: not is_in_time)
    assert slave.run(HOLDERS[5:10]) + slave.run(HOLDERS[10:15]) == list(range(60, 160, 10))
    assert len(explained) == 1


def test_calls_that_revert_run_once_and_bring_their_data(monkeypatch) -> None:
    runs = spy(monkeypatch, call, "run_outermost")
    outcomes = Slave(f"{BALANCE} 0 MSTORE 32 0 REVERT").outcomes(HOLDERS)
    assert [(each.error, each.output) for each in outcomes] == [
        ("execution reverted", word(10 * each)) for each in HOLDERS
    ]
    assert len(runs) == len(HOLDERS)


def test_calls_are_postponed_when_the_time_of_their_batch_is_over(monkeypatch) -> None:
    runs = spy(monkeypatch, call, "run_outermost")
    outcomes = Slave(BALANCE).outcomes([1, 2, 3], out_of_time=lambda: len(runs) > 1)
    assert (outcomes, len(runs)) == ([word(10), None, None], 2)


def test_calls_share_the_room_of_their_answer() -> None:
    outcomes = Slave("4 CALLDATALOAD 0 RETURN").outcomes([5_000, 1, 12_000, 1])
    assert outcomes == [bytes(5_000), bytes(1), None, None]
