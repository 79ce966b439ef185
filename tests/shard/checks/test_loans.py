"""A replay shows whether shards lent what they had, and took back what the calls returned."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from random import Random

import pytest
from msgspec import structs

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.legs import ExecutionLeg, Legs, TicketLeg, WriteSet
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.shard.blocks.replay import replay
from quarkparsec.shard.checks.loans import Loans
from quarkparsec.state.account import Account
from quarkparsec.types import ShardId, Slot, Wei
from quarkparsec.wire.borrowing import EntryCopy
from tests.runners.assembler import assemble
from tests.runners.scene import Scene
from tests.shard.four_shards import PEOPLE, SHARD_COUNT, FourShards, contract_at, sign
from tests.shard.programs import COUNTER, creating, storing, word_of

ALICE, BOB, CAROL = (PEOPLE[shard][0] for shard in (0, 1, 3))
NEAR, FAR, CREATOR = contract_at(1), contract_at(2), contract_at(3)
LENDER, BORROWER = ShardId(2), ShardId(1)

Blocks = Mapping[ShardId, ShardBlock]


def fresh() -> FourShards:
    """FAR counts its calls. NEAR calls it and keeps its balance; CREATOR creates two contracts."""
    call_far = f"0 0 0 0 5 {word_of(FAR)} GAS CALL {word_of(FAR)} BALANCE 0 SSTORE"
    return FourShards(
        {NEAR: assemble(call_far), FAR: COUNTER, CREATOR: creating(storing(7), times=2)}
    )


@cache
def blocks(seed: int = 0) -> Blocks:
    """In one epoch, several transactions borrow the same accounts. `seed` decides which message arrives first."""
    shards = fresh()
    transactions = [
        sign(wallet, nonce, to, value=10)
        for wallet in (ALICE, BOB, CAROL)
        for nonce, to in enumerate((NEAR, FAR, CREATOR, NEAR, CREATOR, FAR))
    ]
    settled = shards.run(*transactions, random=Random(seed))
    assert settled.invalid == []
    assert len(settled.calls) > 8
    return {shard_id: built.block for shard_id, built in settled.blocks.items()}


def loans_of(blocks):
    return Loans({each: block.legs for each, block in blocks.items()}, SHARD_COUNT)


def noted(loans: Loans, shard_id: ShardId, seed: int = 0) -> list[str]:
    """The findings of a replay of one shard's block, which is as it was made."""
    shards, reasons = fresh(), list[str]()
    shards.epoch = 1
    watch = loans.of_shard(shard_id, reasons.append).watch
    replay(shards.states[shard_id], blocks(seed)[shard_id], shards.opening(), watch)
    return reasons


@pytest.mark.parametrize("seed", range(10))
def test_true_loans_pass_whatever_the_order_of_messages(seed: int) -> None:
    loans = loans_of(blocks(seed))
    assert [noted(loans, shard_id, seed) for shard_id in blocks(seed)] == [[]] * SHARD_COUNT


def test_a_replay_is_the_same_if_it_is_watched() -> None:
    loans, shards = loans_of(blocks()), fresh()
    shards.epoch = 1
    for shard_id, block in blocks().items():
        watch = loans.of_shard(shard_id, pytest.fail).watch
        state, opening = shards.states[shard_id], shards.opening()
        watched = replay(state, block, opening, watch)
        assert watched.state.batch == replay(state, block, opening).state.batch


def _with_copy(
    kind: type[TicketLeg], change: Callable[[EntryCopy], EntryCopy | None]
) -> tuple[Blocks, int]:
    """The blocks, with the last copy of FAR in legs of this kind changed or left out; and its ticket."""
    shard_id = BORROWER if kind is ExecutionLeg else LENDER
    legs = list(blocks()[shard_id].legs.tickets)
    for index, leg in reversed(list(enumerate(legs))):
        copies = leg.borrowed if isinstance(leg, ExecutionLeg) else leg.returned
        if isinstance(leg, kind) and any(copy.recipient == FAR for copy in copies):
            changed = [change(copy) if copy.recipient == FAR else copy for copy in copies]
            left = tuple([copy for copy in changed if copy is not None])
            legs[index] = leg._replace(**{leg._fields[2]: left})
            block = blocks()[shard_id]
            changed_legs = block.legs._replace(tickets=tuple(legs))
            return {**blocks(), shard_id: replace(block, legs=changed_legs)}, leg.ticket
    raise AssertionError("nobody borrowed it")


def a_wei_more(copy: EntryCopy) -> EntryCopy:
    account = Account.decode(copy.account)
    return structs.replace(
        copy, account=account._replace(balance=Wei(account.balance + 1)).encode()
    )


def another_word(copy: EntryCopy) -> EntryCopy:
    return structs.replace(copy, slots=((Slot(bytes(32)), b"\x63"),))


def nothing(_: EntryCopy) -> None:
    return None


@pytest.mark.parametrize("change", [a_wei_more, another_word])
def test_a_lie_of_the_lender_is_found(change: Callable[[EntryCopy], EntryCopy]) -> None:
    lying, ticket = _with_copy(ExecutionLeg, change)
    assert noted(loans_of(lying), LENDER) == [
        f"ticket {ticket} borrowed account {FAR.hex()} in a state that its lender never had"
    ]


def nothing_known(copy: EntryCopy) -> EntryCopy:
    return EntryCopy(copy.recipient, b"", is_reference=True)


def test_a_copy_that_says_nothing_is_no_lie() -> None:
    """The call's shard asks elsewhere, and wouldn't have finished the call without the account."""
    empty, _ = _with_copy(ExecutionLeg, nothing_known)
    assert noted(loans_of(empty), LENDER) == []


@pytest.mark.parametrize("change", [a_wei_more, another_word, nothing])
def test_a_wrong_write_set_is_found(change: Callable[[EntryCopy], EntryCopy | None]) -> None:
    wrong, ticket = _with_copy(WriteSet, change)
    found = [reasons for shard_id in blocks() for reasons in noted(loans_of(wrong), shard_id)]
    assert found == [
        f"the call under ticket {ticket} returned changes that differ from the lenders' write sets"
    ]


@pytest.mark.parametrize(
    ("words", "deleted", "is_lie"),
    [
        ("none", "the part", False),
        ("new", "nothing", False),
        ("new", "another", False),
        ("new", "the part", True),
        ("old", "nothing", True),
        ("old", "the part", True),
    ],
)
def test_a_copy_may_lack_only_new_words_and_only_if_its_leg_keeps_the_account(
    words: str, deleted: str, is_lie: bool
) -> None:
    stage, part = Scene(shard_id=LENDER, shard_count=SHARD_COUNT), contract_at(LENDER, 2)
    stage.state.put(part, storage={1: 1} if words == "old" else {}, shard_key=LENDER)
    empty = EntryCopy(part, Account(0, 0, EMPTY_TRIE_ROOT, EMPTY_HASH, LENDER).encode())
    if words == "new":
        stage.working.take_back(another_word(empty))
    returned = {
        "nothing": another_word(empty),
        "another": EntryCopy(FAR, b""),
        "the part": EntryCopy(part, b""),
    }[deleted]
    legs = {
        BORROWER: Legs((ExecutionLeg(1, 7, (empty,)),)),
        LENDER: Legs((WriteSet(1, 7, (returned,)),)),
    }
    reasons = list[str]()
    Loans(legs, SHARD_COUNT).of_shard(LENDER, reasons.append).watch(stage.working, None)
    assert (
        reasons
        == [f"ticket 7 borrowed account {part.hex()} in a state that its lender never had"]
        * is_lie
    )
