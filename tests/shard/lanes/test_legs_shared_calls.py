"""The transactions of a batch share a call: accounts are borrowed once, and go home once.

`FourShards` replays each block that it makes.
"""

from dataclasses import replace

import pytest

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.legs import ExecutionLeg
from quarkparsec.errors import InvalidBlock
from quarkparsec.shard.blocks.replay import replay
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, SHARDS, FourShards, contract_at, sign
from tests.shard.programs import COUNTER, calling, creating, storing
from tests.simulation.wallet import CHAIN_ID

ALICE, BOB, _ = PEOPLE[0]
HERE = SHARDS[2]
COUNTING, CALLING, CREATING, READING = (contract_at(HERE, number) for number in (1, 2, 3, 4))
FAR, UNSEEN = contract_at(3), contract_at(1)
CONTRACTS = {
    COUNTING: COUNTER,
    CALLING: calling(FAR),
    CREATING: creating(storing(7)),
    READING: assemble(f"0x{UNSEEN.hex()} BALANCE STOP"),
    FAR: COUNTER,
    UNSEEN: COUNTER,
}


def sent(*targets):
    return [sign(ALICE, nonce, to) for nonce, to in enumerate(targets)]


def test_a_sender_is_borrowed_and_returned_once_for_all_its_transactions():
    shards = FourShards(CONTRACTS)
    settled = shards.run(*sent(*[COUNTING] * 5))
    (call,), (write_set,) = settled.calls, settled.write_sets
    assert (call.size, [copy.recipient for copy in call.borrowed]) == (5, [ALICE.recipient])
    assert (write_set.position, write_set.ticket) == (call.position, call.ticket)
    assert (shards.nonce(ALICE.recipient), shards.slot(COUNTING, 0)) == (5, 5)


def test_each_transaction_sees_what_the_one_before_wrote_to_a_borrowed_slot():
    shards = FourShards(CONTRACTS)
    shards.run(*sent(CALLING))
    settled = shards.run(*[sign(ALICE, nonce, CALLING) for nonce in (1, 2, 3)])
    assert ([call.size for call in settled.calls], shards.slot(FAR, 0)) == ([3], 4)
    (returned,) = [each.returned for each in settled.legs(object, 3)]
    assert [copy.slots for copy in returned] == [((bytes(32), b"\4"),)]


def test_a_run_that_is_undone_ends_the_call_and_adds_nothing_to_its_leg():
    settled = FourShards(CONTRACTS).run(*sent(COUNTING, COUNTING), sign(BOB, 0, READING))
    first, *_ = settled.calls
    assert [copy.recipient for copy in first.borrowed] == [ALICE.recipient]
    assert sum(call.size for call in settled.calls) == 3


def test_a_transaction_that_creates_a_contract_is_the_last_of_its_call():
    settled = FourShards(CONTRACTS).run(*sent(COUNTING, CREATING, COUNTING, COUNTING))
    assert settled.calls[-1].size == 2
    assert sum(call.size for call in settled.calls) == 4


def with_one_call(block):
    """The block as if all its transactions had been in one call."""
    calls = block.legs.calls
    copies = {copy.recipient: copy for call in reversed(calls) for copy in call.borrowed}
    call = ExecutionLeg(
        calls[0].position, calls[0].ticket, tuple(copies.values()), len(block.entries)
    )
    return replace(block, legs=block.legs._replace(tickets=(call,)))


def refusal(block, **context):
    fresh = FourShards(CONTRACTS)
    fresh.epoch = 1
    opening = fresh.opening()
    opening = opening._replace(context=opening.context._replace(**context))
    with pytest.raises(InvalidBlock) as refused:
        replay(fresh.states[HERE], block, opening)
    return str(refused.value)


def test_a_call_that_goes_on_after_a_creation_is_refused():
    block = FourShards(CONTRACTS).run(*sent(CREATING, COUNTING)).block(HERE)
    assert "continues after an account was created or deleted" in refusal(with_one_call(block))


def test_a_leg_with_several_transactions_is_refused_before_revision_1():
    block = FourShards(CONTRACTS).run(*sent(COUNTING, COUNTING)).block(HERE)
    assert "needs a leg of its own" in refusal(block, revision=0)


def test_a_transaction_with_explicit_keys_has_a_leg_of_its_own():
    named = sign(ALICE, 1, COUNTING, chain_id=key_chain_id(CHAIN_ID, home_key(ALICE.recipient)))
    settled = FourShards(CONTRACTS).run(sign(ALICE, 0, COUNTING), named, sign(ALICE, 2, COUNTING))
    assert [call.size for call in settled.calls] == [1, 1, 1]
    assert "needs a leg of its own" in refusal(with_one_call(settled.block(HERE)))
