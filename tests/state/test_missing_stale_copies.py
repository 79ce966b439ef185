"""A shard remembers what it has last seen of other shards' contracts."""

import pytest

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.state.account import DELEGATION_PREFIX, Account
from quarkparsec.state.missing import UNSEEN_AMOUNT, StaleCopies
from quarkparsec.types import Nonce, Recipient, ShardKey, Slot, Wei
from quarkparsec.wire.borrowing import EntryCopy

AT, CODE = Recipient(b"\1" * 20), b"\x60\x00"
VARIABLE, VALUE = Slot(bytes(31) + b"\5"), Slot(keccak(b"in a mapping"))


def account(code: bytes) -> Account:
    return Account(Nonce(1), Wei(5), EMPTY_TRIE_ROOT, keccak(code), ShardKey(7))


def test_the_latest_word_counts_and_a_copy_without_code_keeps_the_known_one() -> None:
    stale, encoded = StaleCopies(), account(CODE).encode()
    stale.remember(EntryCopy(AT, encoded, False, ((VARIABLE, b"\1"), (VALUE, b"\2")), CODE))
    stale.remember(EntryCopy(AT, encoded, False, ((VALUE, b""),)))
    assert (stale.contract(AT), stale.code(AT)) == (account(CODE), CODE)
    assert (stale.word(AT, VARIABLE), stale.word(AT, VALUE)) == (1, 0)


def test_an_unseen_variable_is_zero_and_an_unseen_value_of_a_mapping_is_large() -> None:
    stale = StaleCopies()
    assert (stale.word(AT, VARIABLE), stale.word(AT, VALUE)) == (0, UNSEEN_AMOUNT)


@pytest.mark.parametrize(
    "code", [None, b"", DELEGATION_PREFIX + AT], ids=["none", "user", "delegated"]
)
def test_a_contract_that_turns_out_to_be_none_is_forgotten(code: bytes | None) -> None:
    """The epoch that created it may have been aborted."""
    stale = StaleCopies()
    stale.remember(EntryCopy(AT, account(CODE).encode()))
    stale.remember(
        EntryCopy(AT, b"" if code is None else account(code).encode(), code=code or b"")
    )
    assert stale.contract(AT) is None
