"""Neither half of a split shard executes an old transaction again, whatever key it was signed for."""

from collections.abc import Iterator
from unittest.mock import patch

import pytest

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done, Failed, NeedKeys
from quarkparsec.state import visibility
from quarkparsec.types import Recipient, ShardId, ShardKey, Wei, home_key, shard_of
from tests.reshard.scenery import (
    ABROAD,
    AUTHORITIES,
    CONTRACTS,
    DELEGATED,
    KEYS,
    POOR,
    RICH,
    delegate_of,
    entries,
)
from tests.reshard.shards import Shards
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble
from tests.state.opening import working_on

COUNTS = assemble("0 SLOAD 1 ADD 0 SSTORE STOP")


def world() -> Shards:
    """Two shards, so that accounts can have keys other than their homes'."""
    return Shards(2, entries(dict.fromkeys(CONTRACTS, COUNTS), COUNTS, has_abroad=True))


def intents() -> Iterator[Intent]:
    """One transaction of each kind."""
    for key in KEYS:
        home, there = RICH[key], ABROAD[key]
        yield Intent(home, POOR[key - 1], 1)
        yield Intent(home, CONTRACTS[2 * key], 1)
        yield Intent(home, CONTRACTS[2 * key - 1], 1)
        yield Intent(home, None, 1, COUNTS)
        yield Intent(home, CONTRACTS[2 * key + 1], 1, key=key)
        yield Intent(there.recipient, CONTRACTS[2 * key], 1, key=key)
        yield Intent(there.recipient, CONTRACTS[2 * key - 1], 1, key=key, to_key=KEYS[key - 1])
        yield Intent(DELEGATED[key], DELEGATED[key], 1)
    for signer in AUTHORITIES:
        allowed = signer.authorize(delegate_of(signer), 0)
        yield Intent(RICH[0], signer.recipient, 1, authorizations=(allowed,))


def executed(shards: Shards) -> list[Transaction]:
    """Execute them all once."""
    transactions = []
    for intent in intents():
        transaction = shards.sign(intent)
        ending = shards.send(transaction, intent)
        assert ending is not None, intent
        transactions.append(transaction)
    return transactions


@pytest.mark.parametrize("most", [0, 3, 1_000])
@pytest.mark.parametrize("splits", [1, 2])
def test_every_shard_refuses_every_old_transaction_throughout_the_sweep(
    splits: int, most: int
) -> None:
    shards = world()
    transactions = executed(shards)
    for _ in range(splits):
        shards.split()
    with patch.object(visibility, "SWEEP_ENTRIES_MAX", most):
        for _ in range(4):
            for shard_id in shards.states:
                for transaction in transactions:
                    check_refused(shards, shard_id, transaction)
            shards.round(None)


def check_refused(shards: Shards, shard_id: ShardId, transaction: Transaction) -> None:
    """The sender's shard refuses it under any key, and the others need the sender's account first."""
    working = working_on(shards.states[shard_id])
    free = shards.context()._replace(base_fee=Wei(0))
    is_origin = shard_of(transaction.origin_key, shards.count) == shard_id
    for key in (*KEYS, home_key(transaction.sender)):
        outcome = execute(working, transaction, key, free)
        assert isinstance(outcome, Failed if is_origin else (Failed, NeedKeys))
    assert working.changes() == {}


@pytest.mark.parametrize("most", [0, 1_000])
def test_an_old_authorization_has_no_effect_on_any_shard(most: int) -> None:
    shards = world()
    executed(shards)
    before = {signer.recipient: authority(shards, signer.recipient) for signer in AUTHORITIES}
    assert all(nonce == 1 and delegates for nonce, delegates in before.values())
    shards.split()
    with patch.object(visibility, "SWEEP_ENTRIES_MAX", most):
        for signer in AUTHORITIES:
            old = signer.authorize(Recipient(bytes(20)), 0)
            for key in (*KEYS, home_key(signer.recipient)):
                for to in (signer.recipient, CONTRACTS[2 * (key % 4)]):
                    intent = Intent(RICH[key % 4], to, authorizations=(old,))
                    assert shards.send(shards.sign(intent), intent) is not None
    assert before == {each: authority(shards, each) for each in before}
    for state in shards.states.values():
        for each in before:
            account = state.account(each)
            assert account is None or account.nonce == 1


def authority(shards: Shards, who: Recipient) -> tuple[int, bool]:
    """The account's nonce, and whether it delegates."""
    (own,) = (entry for address, entry in shards.own().items() if address.recipient == who)
    return own.nonce, bool(own.code)


def test_only_one_half_can_execute_a_waiting_transaction() -> None:
    shards = world()
    transaction = Intent(RICH[1], POOR[1], 0).sign(0)
    shards.split()
    free = shards.context()._replace(base_fee=Wei(0))
    able = [
        shard_id
        for shard_id, state in shards.states.items()
        if isinstance(execute(working_on(state), transaction, ShardKey(1), free), Done)
    ]
    assert able == [ShardId(1)]
