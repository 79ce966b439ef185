"""A sandbox keeps what blocks haven't changed, and its calls still see exactly the state of their block."""

from __future__ import annotations

from collections import Counter
from typing import Any, Final

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.limits import CHANGED_BLOCKS_MAX, SINGLE_QUERIES_MAX
from quarkparsec.shard.calls.dispatch import CallQuery
from quarkparsec.shard.calls.messages import (
    Scan,
)
from quarkparsec.shard.calls.row_cache import RowCache
from quarkparsec.shard.queries.accounts import Lend, LendMany, ReadAccounts, ReadChangedKeys
from quarkparsec.shard.queries.table import decode_query
from quarkparsec.state import history
from quarkparsec.state.account import Account
from quarkparsec.state.tables import (
    ACCOUNT,
    CODE,
    HEAD_KEY,
    STORAGE,
    account_key,
    code_key,
    encode_epoch,
    storage_key,
)
from quarkparsec.types import Epoch, Recipient
from quarkparsec.wire.queries import BlockEnvironment, QueryRequest, ReadOnlyCall, SimpleCall
from tests.runners.assembler import assemble, returning
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)

SENDER: Final = Recipient(b"\x55" * 16 + b"\0\0\0\x02")
FAR: Final = Recipient(b"\x77" * 16 + b"\0\0\0\x01")
"""A contract in shard 1. Each of its slots has its own number at first."""
NOBODY: Final = Recipient(b"\x66" * 16 + b"\0\0\0\x03")
SLOTS: Final = range(1, 3 * SINGLE_QUERIES_MAX)
READS_ALL: Final = (
    " ".join(f"{slot} SLOAD" for slot in SLOTS) + f" CALLER BALANCE {returning(len(SLOTS) + 1)}"
)
READS_TWO: Final = f"2 SLOAD 1 SLOAD {returning(2)}"


class Chain(ClusterInMemory):
    """Four shards whose rows a test changes block by block, and one sandbox."""

    def __init__(self, program: str) -> None:
        storage = {hex(slot): hex(slot) for slot in SLOTS}
        contract = {"code": "0x" + assemble(program).hex(), "storage": storage}
        genesis = genesis_with({FAR: contract, SENDER: {"balance": "0x1"}}, 4)
        super().__init__(genesis, first_stores(genesis))
        self.head = 0
        self.queries: list[type] = []
        """The kinds of the sandbox's queries for accounts and words."""
        self.refusal: Exception | None = None
        """What shards answer when they are asked for their changes, or for many entries."""

    def commit(self, *changes: tuple[int, bytes, bytes | None]) -> None:
        """Make a block. Each change has a shard, the key of a row, and its new value."""
        self.head += 1
        for shard_id, store in self.stores.items():
            if rows := {key: value for shard, key, value in changes if shard == shard_id}:
                diffs = history.record({key: store.get(key) for key in rows}, Epoch(self.head))
                head = encode_epoch(self.head) + bytes(32)
                store.write(rows | diffs | {HEAD_KEY: head}, sync=False)

    def account(self, shard_id: int, recipient: Recipient) -> Account:
        return Account.decode(self.stores[shard_id].get(account_key(recipient)))

    def query(self, shard_id: int, epoch: int | None = None, **fields: Any) -> ReadOnlyCall:
        epoch = self.head if epoch is None else epoch
        environment = BlockEnvironment(epoch, 1, b"", bytes(32), epoch.to_bytes(32))
        return ReadOnlyCall(shard_id, 4, message(SENDER, FAR, 1), environment, "", **fields)

    def words(self, shard_id: int = 0, epoch: int | None = None) -> list[int]:
        """What the contract returns in the sandbox."""
        output = self.in_sandbox(self.query(shard_id, epoch)).output
        return [int.from_bytes(output[at : at + 32]) for at in range(0, len(output), 32)]

    def in_sandbox(self, query: CallQuery) -> Any:
        self.queries.clear()
        return self.request(query)

    def _reply(self, snapshot: Any, asked: object) -> object:
        if isinstance(asked, QueryRequest):
            self.queries.append(type(decode_query(asked.query)))
            if self.refusal and self.queries[-1] is not Lend:
                raise self.refusal
        elif isinstance(asked, Scan) or asked.key.startswith((ACCOUNT, STORAGE, CODE)):
            self.queries.append(type(asked))
        return super()._reply(snapshot, asked)


def word(slot: int, value: int) -> tuple[int, bytes, bytes | None]:
    return 1, storage_key(FAR, slot.to_bytes(32)), bytes([value]) if value else None


@pytest.mark.parametrize("shard_id", [0, 1])
def test_an_old_block_is_read_once_and_leaves_the_latest_one_cached(shard_id) -> None:
    chain = Chain(READS_TWO)
    chain.commit(word(1, 7))
    chain.words(shard_id)
    chain.words(shard_id, 0)
    assert (chain.words(shard_id, 0), chain.queries) == ([1, 2], [])
    assert (chain.words(shard_id), chain.queries) == ([7, 2], [])


def test_a_row_from_before_a_migration_serves_only_its_own_block() -> None:
    cache, row = RowCache(first_block=5), (0, account_key(NOBODY))
    assert cache.get(row, 0, 3, None) is None
    cache.put(row, 3, None)
    assert [cache.get(row, 0, epoch, None) for epoch in (3, 4, 6)] == [(3, None), None, None]


@pytest.mark.parametrize("shard_id", [0, 1])
def test_after_a_block_each_shard_is_asked_once_and_once_more_for_all_its_changes(
    shard_id,
) -> None:
    chain = Chain(READS_ALL)
    first, shards = chain.words(shard_id), len({shard_id, 1, 2})
    assert (chain.words(shard_id), chain.queries) == (first, [])
    chain.commit(word(99, 1))
    assert (chain.words(shard_id), chain.queries) == (first, [ReadChangedKeys] * shards)
    chain.commit(*[word(slot, 0) for slot in SLOTS])
    assert sorted(chain.words(shard_id)) == [0] * len(SLOTS) + [1]
    assert Counter(chain.queries) == {ReadChangedKeys: shards, LendMany: 1}


def test_a_word_that_no_call_uses_any_more_is_not_read_again_and_again() -> None:
    chain = Chain(f"NUMBER 1 GT SLOAD {returning(1)}")  # slot 1 only in block 0
    chain.words()
    fetched = []
    for value in range(2, 6):
        chain.commit(word(1, value))
        chain.words()
        fetched.append(LendMany in chain.queries)
    assert fetched == [True, False, False, False]


@pytest.mark.parametrize("obstacle", ["keys", "blocks", "pruning"])
def test_a_shard_that_does_not_name_its_changes_is_read_anew(obstacle: str) -> None:
    chain = Chain(READS_TWO)
    assert chain.words() == [1, 2]
    chain.commit(word(1, 7))
    chain.commit(*[word(100 + slot, 1) for slot in range(2_000 if obstacle == "keys" else 1)])
    for _ in range(CHANGED_BLOCKS_MAX if obstacle == "blocks" else 0):
        chain.commit(word(99, 1))
    if obstacle == "pruning":
        chain.stores[1].write(history.prune(chain.stores[1], Epoch(1)), sync=False)
    assert chain.words() == [7, 2]
    assert chain.queries.count(Lend) == 0


def test_on_a_busy_shard_what_calls_keep_wanting_is_read_at_once() -> None:
    chain = Chain(READS_ALL)
    for value in range(2, 6):
        chain.commit(word(SLOTS[-1], value), *[word(100 + slot, 1) for slot in range(2_000)])
        assert chain.words()[1] == value
    assert Counter(chain.queries) == {ReadChangedKeys: 3, LendMany: 1}


def test_changes_are_not_lost_while_a_shard_is_away() -> None:
    chain = Chain(READS_TWO)
    chain.words()
    chain.commit(word(1, 7))
    chain.refusal = Unavailable("shard 2 is away")
    with pytest.raises(Unavailable, match="away"):
        chain.words()
    chain.refusal = None
    assert chain.words() == [7, 2]


def test_a_contract_is_found_that_is_created_away_from_its_home() -> None:
    chain = Chain(f"0x{NOBODY.hex()} BALANCE {returning(1)}")
    assert chain.words() == [0]
    reference = chain.account(1, FAR)
    code = code_key(reference.code_hash)
    chain.stores[3].write({code: chain.stores[1].get(code)}, sync=False)
    chain.commit(
        (1, account_key(NOBODY), reference._replace(balance=5).encode()),
        (3, account_key(NOBODY), reference.encode()),
    )
    assert chain.words() == [5]


def test_a_code_that_the_cache_has_lost_is_fetched_from_its_shard() -> None:
    chain = Chain(READS_TWO)
    chain.words(0)
    chain.cache.codes.pop(chain.account(1, FAR).code_hash)
    assert (chain.words(0), chain.queries) == ([1, 2], [Lend])


def test_nothing_is_kept_over_a_split() -> None:
    cache, row = RowCache(), (1, account_key(NOBODY))
    for shard_count in 2, 4:
        cache.use_shards(shard_count)
        assert cache.get(row, 3, 0, None) is None
        cache.put(row, 0, None)
        assert cache.get(row, 3, 0, None)


def test_a_batch_in_another_shard_gets_its_words_together() -> None:
    chain = Chain(f"4 CALLDATALOAD 0 MSTORE 64 0 SHA3 SLOAD {returning(1)}")
    others = [
        (SimpleCall(SENDER, FAR, 99_000, b"func" + each.to_bytes(32)), 1) for each in range(1, 51)
    ]
    chain.words()
    assert chain.in_sandbox(chain.query(0, others=others)).outcomes == [bytes(32)] * 51
    assert chain.queries == [Lend, LendMany]


def test_a_busy_own_shard_is_asked_at_once_which_accounts_it_lacks() -> None:
    chain = Chain(" ".join(f"{4 * each + 3} BALANCE" for each in range(100, 150)))
    chain.words(1)
    chain.commit(*[word(100 + slot, 1) for slot in range(2_000)])
    chain.words(1)
    assert Counter(chain.queries) == {ReadChangedKeys: 3, LendMany: 1, ReadAccounts: 1}


def test_a_changed_word_is_fetched_ahead_although_the_last_call_has_not_used_it() -> None:
    chain = Chain(f"NUMBER 1 AND SLOAD {returning(1)}")
    for slot in 99, 0:
        chain.words()
        chain.commit(word(slot, 7))
    assert chain.words() == [7]
    assert Lend not in chain.queries
