"""Accounts are short on the disk of format 6, and whole for everybody who reads them."""

from contextlib import closing

import pytest

from cluster.disk.binding import plyvel
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.short_rows import MARK
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.state.account import NO_STORAGE_NO_CODE, Account, plain_user
from quarkparsec.versions import FIRST_MARK, FORMAT_MARK, FORMAT_ROW

USER = Account(7, 10**18, EMPTY_TRIE_ROOT, EMPTY_HASH, 9)
VALUES = [USER.encode(), USER._replace(code_hash=bytes(32)).encode(), b"", b"\xbf", b"\xbf\x00"]
VALUES += [bytes(size) + 2 * NO_STORAGE_NO_CODE + bytes(300) for size in (0, 189, 190, 400)]
ROWS = {
    table + bytes([n]): value
    for table in (b"a", b"t", b"da", b"ds", b"s")
    for n, value in enumerate(VALUES)
}


@pytest.mark.parametrize(("mark", "saved"), [(FIRST_MARK, 0), (FORMAT_MARK, 64)])
def test_every_value_is_read_as_it_was_written(tmp_path, mark, saved):
    rows = {key: value for key, value in ROWS.items() if saved or value[:1] != MARK}
    with closing(LevelDBStore(tmp_path)) as store:
        store.write({FORMAT_ROW: mark}, sync=True)
    with closing(LevelDBStore(tmp_path)) as store:
        store.write(rows, sync=True)
        for reader in (store, store.snapshot()):
            assert dict(reader.scan(b"", b"\xff")) == {**rows, FORMAT_ROW: mark}
            assert {key: reader.get(key) for key in rows} == rows
    with closing(plyvel.DB(str(tmp_path))) as database:
        assert len(USER.encode()) - len(database.get(b"a\0")) == saved


@pytest.mark.parametrize("number", [0, 1, 127, 128, 255, 256, 2**32 - 1])
def test_a_plain_user_is_read_without_decoding(number):
    user = USER._replace(nonce=number, balance=number << 200 | number, shard_key=number)
    assert plain_user(user.encode()) == (user.balance, number)
    assert plain_user(user._replace(storage_root=bytes(32)).encode()) is None
    assert plain_user(user.encode() + b"\0") is None
