"""What a shard says about accounts, whether they live there or not."""

from typing import Any, Final

from quarkparsec.shard.queries.accounts import Lend, ReadAccount, ReadCode, ReadStorage
from quarkparsec.shard.queries.query import Query
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.shard.queries.table import encode_response, read_response
from quarkparsec.state.account import DELEGATION_PREFIX, Account
from quarkparsec.types import Epoch, Recipient, ShardId, ShardKey, Slot, home_key
from tests.shard.calls.cluster_in_memory import first_stores, genesis_with

CONTRACT: Final = Recipient(b"\xaa" * 16 + b"\0\0\0\x01")
USER: Final = Recipient(b"\xbb" * 16 + b"\0\0\0\x01")
KEY: Final = ShardKey(0x102)
"""The contract lives in shard 2, and its address has its home in shard 1."""
SLOT: Final = Slot(bytes(32))
CODE: Final = b"\x60\x00"
DELEGATION: Final = DELEGATION_PREFIX + CONTRACT
START: Final = Epoch(0)

GENESIS: Final = genesis_with(
    {
        CONTRACT: {
            "nonce": "0x1",
            "balance": "0x5",
            "code": "0x" + CODE.hex(),
            "storage": {"0x0": "0x7"},
            "shard_key": hex(KEY),
        },
        USER: {"nonce": "0x3", "balance": "0x9", "code": "0x" + DELEGATION.hex()},
    },
    4,
    contract_calls="same_key",
)
STORES: Final = first_stores(GENESIS)


def ask[Result](shard_id: int, query: Query[Any, Result]) -> Result:
    here = ShardId(shard_id)
    shard = Shard(GENESIS, here, None, STORES[here], 4)  # these queries are about the state alone
    return read_response(query, encode_response(query, shard))


def test_a_contract_is_lent_by_its_shard_and_its_home_says_where_that_is() -> None:
    home = ask(1, Lend(CONTRACT, home_key(CONTRACT), START, (SLOT,), with_code=True))
    assert (home.is_reference, home.slots, home.code) == (True, (), CODE)
    assert Account.decode(home.account).shard_key == KEY
    lent = ask(2, Lend(CONTRACT, KEY, START, (SLOT,)))
    assert (lent.is_reference, lent.slots, lent.code) == (False, ((SLOT, b"\x07"),), b"")
    assert Account.decode(lent.account).balance == 5
    unknown = ask(3, Lend(CONTRACT, ShardKey(3), START))
    assert (unknown.is_reference, unknown.account) == (True, b"")


def test_a_contract_appears_the_same_under_every_key_except_for_its_code() -> None:
    for key in (None, KEY, ShardKey(2)):
        account = ask(2, ReadAccount(CONTRACT, START, key=key))
        assert account is not None
        assert account.balance == 5
        assert ask(2, ReadStorage(CONTRACT, START, (SLOT,), key=key)) == [7]
        seen = CODE if key in (None, KEY) else bytes.fromhex("600080fd")
        assert ask(2, ReadCode(CONTRACT, START, key=key)) == seen


def test_only_the_nonce_of_a_user_appears_under_another_key() -> None:
    for key, balance, code in ((None, 9, DELEGATION), (ShardKey(5), 0, b"")):
        account = ask(1, ReadAccount(USER, START, key=key))
        assert account is not None
        assert (account.nonce, account.balance) == (3, balance)
        assert ask(1, ReadCode(USER, START, key=key)) == code
