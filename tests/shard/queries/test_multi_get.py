"""A shard answers a multi-get from its rows, within limits."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import Elsewhere, Rejected
from quarkparsec.limits import LENT_AT_ONCE_MAX
from quarkparsec.shard.queries import multi_get as module
from quarkparsec.shard.queries.multi_get import NONCE, multi_get
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.state.account import Account
from quarkparsec.state.tables import account_key, code_key, storage_key
from quarkparsec.wire.queries import MultiGet
from tests.shard.calls.cluster_in_memory import first_stores, genesis_with

CONTRACT, USER, CODE = b"c" * 19 + b"\0", b"u" * 19 + b"\0", b"\0" * 10


def read(*keys, shard_count=2):
    contract = {"code": "0x" + CODE.hex(), "storage": {"0x0": "0x102"}}
    genesis = genesis_with({CONTRACT: contract, USER: {"balance": "0x5"}}, 2)
    shard = Shard(genesis, 0, None, first_stores(genesis)[0], shard_count)
    return multi_get(shard, MultiGet(0, shard_count, 0, list(keys)), len).values


def test_rows_that_are_absent_are_empty_and_an_absent_code_is_no_damage():
    user, *others = read(
        account_key(USER),
        account_key(bytes(19) + b"\xf0"),
        storage_key(CONTRACT, bytes(32)),
        storage_key(CONTRACT, b"\1" * 32),
        code_key(keccak(CODE)),
        code_key(bytes(32)),
        NONCE + USER,
    )
    assert (Account.decode(user).balance, others) == (5, [b"", b"\1\2", b"", CODE, None, 21])


def test_a_multi_get_has_a_limit():
    assert len(read(*[account_key(USER)] * LENT_AT_ONCE_MAX)) == LENT_AT_ONCE_MAX
    with pytest.raises(Rejected, match="at most 512 keys"):
        read(*[account_key(USER)] * (LENT_AT_ONCE_MAX + 1))


def test_a_full_answer_takes_only_rows(monkeypatch):
    monkeypatch.setattr(module, "LENT_CODE_BYTES_MAX", 2 * len(CODE))
    keys = [code_key(keccak(CODE))] * 3 + [storage_key(CONTRACT, bytes(32))]
    assert read(*keys) == [CODE, CODE, None, b"\1\2"]


def test_a_shard_that_has_been_split_refuses():
    with pytest.raises(Elsewhere):
        read(account_key(USER), shard_count=1)
