"""How an entry looks under another key, and in the other half after a split."""

import pytest

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.visibility import seen_in, seen_under
from quarkparsec.types import Hash32, Nonce, ShardId, ShardKey, Wei
from tests.state.words import CODES

KEY = ShardKey(5)
CODE, _, DELEGATION = CODES
USER = Account(Nonce(3), Wei(7), EMPTY_TRIE_ROOT, EMPTY_HASH, KEY)
NOT_USED = USER._replace(nonce=Nonce(0))
CONTRACT = USER._replace(storage_root=Hash32(bytes(32)), code_hash=keccak(CODE))
DELEGATED = CONTRACT._replace(code_hash=keccak(DELEGATION))
HERE, ELSEWHERE = Place(ShardId(1), 4), Place(ShardId(5), 8).halves()[1]


def code_of(code_hash: Hash32) -> bytes:
    return {keccak(code): code for code in CODES}[code_hash]


@pytest.mark.parametrize("account", [USER, NOT_USED, CONTRACT, DELEGATED])
def test_an_account_is_whole_under_its_own_key_and_for_the_cluster(account: Account) -> None:
    assert seen_under(KEY, account, code_of) == account
    assert seen_under(None, account, code_of) == account
    assert seen_in(HERE, account, code_of) == account


@pytest.mark.parametrize("account", [USER, DELEGATED])
def test_of_a_user_elsewhere_only_the_nonce_is_left(account: Account) -> None:
    reduced = USER._replace(balance=Wei(0))
    assert seen_under(ShardKey(9), account, code_of) == reduced
    assert seen_in(ELSEWHERE, account, code_of) == reduced
    assert seen_in(ELSEWHERE, reduced, code_of) == reduced


def test_a_user_without_a_nonce_does_not_exist_elsewhere() -> None:
    assert seen_in(ELSEWHERE, NOT_USED, code_of) is None


def test_of_a_contract_elsewhere_a_reference_with_its_code_is_left() -> None:
    reference = seen_in(ELSEWHERE, CONTRACT, code_of)
    assert reference == CONTRACT._replace(balance=Wei(0), storage_root=EMPTY_TRIE_ROOT)
    assert seen_in(ELSEWHERE, reference, code_of) == reference
