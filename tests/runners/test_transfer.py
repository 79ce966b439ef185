"""The fast path for transfers has the same result as the EVM."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.evm.runner import run_in_evm
from quarkparsec.runners.outcome import NeedKeys
from quarkparsec.runners.transfer import is_spread_switch, is_transfer, transfer
from quarkparsec.runners.validity import check
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import Recipient, home_key
from tests.runners.scene import BASE_FEE, ETHER, KEY, OTHER_KEY, SENDER, Scene, recipient

RICH, EMPTY, NOBODY = recipient(1), recipient(2), recipient(3, home=6)
ELSEWHERE = recipient(4, home=5)


def scene() -> Scene:
    made = Scene(shard_count=2)
    made.state.put(RICH, 10 * ETHER, shard_key=2)
    made.state.put(EMPTY)
    return made


@given(
    to=st.sampled_from([RICH, EMPTY, NOBODY, SENDER]),
    value=st.sampled_from([0, 1, ETHER // 2]),
    data=st.binary(max_size=40),
    tip=st.integers(0, 50),
)
def test_a_transfer_has_the_same_result_as_in_the_evm(
    to: Recipient, value: int, data: bytes, tip: int
) -> None:
    fast, slow = scene(), scene()
    transaction: Transaction = fast.transaction(
        to, value=value, data=data, max_priority_fee_per_gas=tip
    )
    terms = check(fast.working, transaction, fast.block, 30_000_000)
    assert is_transfer(fast.journal, transaction, to, fast.block)
    quick = transfer(fast.journal, transaction, to, terms)
    assert quick == run_in_evm(slow.journal, transaction, slow.block, terms)
    assert fast.working.changes() == slow.working.changes()


def test_a_payee_with_another_home_is_only_paid_here_under_an_explicit_key() -> None:
    stage = scene()
    outcome = stage.outcome(ELSEWHERE, value=3)
    assert isinstance(outcome, NeedKeys)
    places = {(need.recipient, need.shard_key) for need in outcome.needs}
    assert places == {(ELSEWHERE, home_key(ELSEWHERE))}
    keyed = {"value": 3, "from_key": KEY, "to_key": OTHER_KEY, "gas_limit": 21_000}
    assert isinstance(stage.outcome(ELSEWHERE, **keyed), NeedKeys), "it may be a contract"
    stage = scene()
    stage.state.put(ELSEWHERE, 0, nonce=1, shard_key=home_key(ELSEWHERE))  # left by a split
    stage.execute(ELSEWHERE, **keyed)
    change = stage.working.changes()[ELSEWHERE].account
    assert change is not None
    assert (change.balance, change.shard_key) == (3, OTHER_KEY)


def test_a_transfer_costs_its_sender_the_value_and_the_fees() -> None:
    stage = scene()
    done = stage.execute(NOBODY, value=5, max_priority_fee_per_gas=3)
    assert (done.gas_used, done.tip) == (21_000, 63_000)
    assert stage.entry(SENDER).balance == ETHER - 5 - 21_000 * (BASE_FEE + 3)
    assert stage.entry(NOBODY).balance == 5
    assert stage.entry(stage.block.coinbase).exists is False


def test_sending_nothing_to_a_new_address_creates_no_entry() -> None:
    stage = scene()
    stage.execute(NOBODY)
    assert NOBODY not in stage.working.changes()


@pytest.mark.parametrize(
    "at",
    [Recipient(bytes(19) + b"\x02"), Recipient(bytes(19) + b"\x11")],
    ids=["sha256", "bls"],
)
def test_a_payment_to_a_precompiled_contract_is_not_a_transfer(at: Recipient) -> None:
    stage = scene()
    assert not is_transfer(stage.journal, stage.transaction(at), at, stage.block)


def test_a_payment_to_a_delegating_account_is_not_a_transfer() -> None:
    stage = scene()
    stage.state.put(RICH, 1, code=DELEGATION_PREFIX + EMPTY)
    assert not is_transfer(stage.journal, stage.transaction(RICH), RICH, stage.block)


def test_the_switch_for_spread_contracts_can_be_turned_off_without_the_rule() -> None:
    block = scene().block
    assert [is_spread_switch(SPREAD_ADDRESS, each, block) for each in (b"\0", b"\1")] == [
        True,
        False,
    ]
