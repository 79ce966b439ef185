"""Labels: the keys that a transaction says it will access, derived only from the transaction and the genesis."""

from typing import Any

import pytest

from quarkparsec.chain.transaction import Authorization
from quarkparsec.ordering.program import WHOLE_SHARD, Label
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.pooled import ALWAYS_WARM, Pooled, is_payment
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.types import Epoch, Gas, Recipient, Slot
from tests.runners.scene import CHAIN_ID, COINBASE, KEY, SENDER, Scene, recipient

RULES = AdmissionRules(CHAIN_ID, "prague", Gas(30_000_000), Gas(30_000_000), COINBASE)
PAYEE = recipient(9)
BLS_PAIRING = Recipient((0x0F).to_bytes(20, "big"))
AUTHORIZATION = Authorization(CHAIN_ID, PAYEE, 0, 0, 1, 1)
SLOT = Slot((5).to_bytes(32, "big"))


def label_of(
    to: Recipient | None, rules: AdmissionRules = RULES, *, runs_code: bool = False, **fields: Any
) -> Label:
    transaction = Scene().transaction(to, **fields)
    return Pooled.of(Candidate(transaction, KEY, runs_code), rules, 0, 0, Epoch(1)).label


def test_a_transfer_names_both_accounts() -> None:
    label = label_of(PAYEE, value=1)
    assert label.eager == label.may == {SENDER, PAYEE}
    assert is_payment(label)


def test_a_transfer_to_oneself_names_one_account() -> None:
    assert label_of(SENDER, value=1).eager == {SENDER}


def test_a_transfer_to_the_coinbase_also_names_the_always_warm_key() -> None:
    assert label_of(COINBASE, value=1).may == {SENDER, COINBASE, ALWAYS_WARM}


def test_an_access_list_names_accounts_and_slots() -> None:
    label = label_of(PAYEE, access_list=((COINBASE, (SLOT,)),), runs_code=True)
    named = {SENDER, PAYEE, COINBASE, COINBASE + SLOT, ALWAYS_WARM}
    assert label.eager == label.may == named
    assert not is_payment(label)


@pytest.mark.parametrize(
    ("to", "fields"),
    [
        (None, {}),
        (PAYEE, {"runs_code": True}),
        (PAYEE, {"authorizations": (AUTHORIZATION,)}),
        (BLS_PAIRING, {}),
    ],
    ids=["creation", "call", "delegation", "precompiled contract"],
)
def test_code_without_an_access_list_takes_the_whole_shard(
    to: Recipient | None, fields: dict[str, Any]
) -> None:
    assert label_of(to, **fields) == WHOLE_SHARD


def test_which_contracts_are_precompiled_depends_on_the_fork() -> None:
    assert is_payment(label_of(BLS_PAIRING, RULES._replace(fork="cancun")))


def test_a_candidate_keeps_the_values_that_its_order_depends_on() -> None:
    candidate = Candidate(Scene().transaction(PAYEE, nonce=3), KEY)
    request = Pooled.of(candidate, RULES, 0, 0, Epoch(1))
    assert request.candidate is candidate
    assert (request.hash, request.sender, request.nonce) == (candidate.transaction.hash, SENDER, 3)
