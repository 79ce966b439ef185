"""A first state has the rows that sealing its accounts gives, however it is cut into pieces."""

from collections.abc import Mapping

import pytest

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import DiskFull
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.state import shard_state
from quarkparsec.state.account import Account
from quarkparsec.state.entry import EntryChange, GenesisEntry
from quarkparsec.state.first_state import put_genesis_rows
from quarkparsec.state.sealing import Sealing
from quarkparsec.state.shard_state import create_state, is_created
from quarkparsec.state.tables import code_key
from quarkparsec.trie import building
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.types import Recipient, ShardKey
from tests.state.words import GENESIS_HASH, PLACE, slot


def accounts_from(numbers: range) -> dict[Recipient, GenesisEntry]:
    """Some have code, some have storage, some have both, and the one of number 0 has nothing."""
    return {
        Recipient(keccak(b"%d" % n)[:20]): GenesisEntry(
            ShardKey(n), n % 2, n, b"\x00" * (n % 3), {slot(k): n * k for k in range(n % 40 + 1)}
        )
        for n in numbers
    }


@pytest.mark.slow
@pytest.mark.parametrize("leaves", [1, 7, 4_096])
def test_the_rows_are_those_of_an_epoch_that_creates_the_accounts(
    monkeypatch: pytest.MonkeyPatch, leaves: int
) -> None:
    monkeypatch.setattr(building, "LEAVES_AT_ONCE", leaves)
    accounts, changes, codes = accounts_from(range(150)), {}, {}
    for name, (key, nonce, balance, code, storage, spread) in accounts.items():
        account = Account(nonce, balance, EMPTY_TRIE_ROOT, keccak(code), key, spread)
        changes[name] = EntryChange(None, account, storage, dict.fromkeys(storage, 0))
        codes[code_key(keccak(code))] = code
    sealing, rows = Sealing(MemoryStore(), NodeCache()), {}
    root, _ = sealing.run(EMPTY_TRIE_ROOT, changes)
    assert put_genesis_rows(accounts, rows.__setitem__, "", untracked) == root
    assert rows == {key: value for key, value in (sealing.batch | codes).items() if value}


class SmallDisk(MemoryStore):
    writes_left = 3

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self.writes_left -= 1
        if self.writes_left == -1:
            raise DiskFull("the disk is full")
        super().write(batch, sync=sync)


def test_a_state_that_was_cut_short_leaves_nothing_in_the_next_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    accounts, whole, in_pieces = accounts_from(range(50)), MemoryStore(), SmallDisk()
    root = create_state(whole, GENESIS_HASH, PLACE, accounts)
    monkeypatch.setattr(shard_state, "GENESIS_BATCH_ROWS", 100)
    with pytest.raises(DiskFull):
        create_state(in_pieces, GENESIS_HASH, PLACE, accounts_from(range(50, 100)))
    assert in_pieces.size_bytes()
    assert not is_created(in_pieces)
    assert create_state(in_pieces, GENESIS_HASH, PLACE, accounts) == root
    assert list(in_pieces.scan(b"", b"\xff")) == list(whole.scan(b"", b"\xff"))
