"""The legs of two shards' blocks match, or the audit says where they don't."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.legs import Credit, CreditsFrom, ExecutionLeg, Legs, WriteSet
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Corrupt
from quarkparsec.maintenance.audit.money import EpochLegs
from quarkparsec.state.account import Account
from quarkparsec.types import Nonce, Recipient, ShardId, ShardKey, Wei
from quarkparsec.wire.borrowing import EntryCopy, RowCredit
from tests.chain.blocks import header, summary
from tests.simulation.wallet import wallets

ZERO, ONE = ShardId(0), ShardId(1)
ALICE = wallets(2, 1)[ZERO][0]
BOB = wallets(2, 1)[ONE][0]
KEY_0, KEY_1 = ShardKey(0), ShardKey(1)
CONTRACT = Recipient(b"\x77" * 19 + b"\0")
"""A contract whose home is shard 0."""

Blocks = dict[ShardId, ShardBlock]


def copy(who: Recipient, balance: int, key: ShardKey = KEY_0, nonce: int = 1) -> EntryCopy:
    """An account without code."""
    account = Account(Nonce(nonce), Wei(balance), EMPTY_TRIE_ROOT, EMPTY_HASH, key)
    return EntryCopy(who, account.encode())


LENT = (copy(ALICE.recipient, 1_000), copy(CONTRACT, 40, nonce=0))
RETURNED = (copy(ALICE.recipient, 600, nonce=2), copy(CONTRACT, 0, KEY_1))


def fitting() -> Blocks:
    """ALICE of shard 0 makes a call in shard 1, which creates CONTRACT there, and a transfer to BOB."""
    call = ALICE.sign(0, BOB.recipient, 5, gas_limit=50_000)
    transfer = ALICE.sign(1, BOB.recipient, 30)
    credit = Credit(BOB.recipient, KEY_1, Wei(30))
    return {
        ZERO: ShardBlock(
            header(),
            (BodyEntry(transfer.raw, ALICE.recipient, KEY_1),),
            Legs((WriteSet(1, 7, RETURNED),), 1),
            Wei(9),
        ),
        ONE: ShardBlock(
            header(),
            (BodyEntry(call.raw, ALICE.recipient, KEY_1),),
            Legs((ExecutionLeg(1, 7, LENT),), 0, (CreditsFrom(ZERO, (credit,)),)),
            Wei(0),
        ),
    }


def noted(blocks: Blocks) -> list[str]:
    words: list[str] = []
    EpochLegs(blocks, 2).check(words.append)
    return words


def test_matching_legs_pass() -> None:
    assert noted(fitting()) == []


def test_an_epoch_without_legs_passes() -> None:
    assert noted({ZERO: ShardBlock(header(), (), Legs(), Wei(0))}) == []


def test_a_shards_gain_follows_from_its_legs_and_fees() -> None:
    legs = EpochLegs(fitting(), 2)
    taken_out = (1_000 - 600) + 40
    assert legs.gain(ZERO, summary(0, tips=Wei(2), burned=Wei(1))) == 9 - 3 - taken_out - 30
    assert legs.gain(ONE, summary(1, tips=Wei(100), burned=Wei(300))) == -400 + taken_out + 30


@given(st.integers(0, 10**20), st.integers(0, 10**20))
def test_the_shards_gains_add_up_to_the_clusters(tips: int, burned: int) -> None:
    legs = EpochLegs(fitting(), 2)
    gain = sum(
        legs.gain(each, summary(each, tips=Wei(tips), burned=Wei(burned))) for each in (ZERO, ONE)
    )
    assert gain == 9 - 2 * (tips + burned)


def test_a_call_may_leave_an_account_more_than_it_borrowed() -> None:
    """The sender withdraws savings from a contract. If the shards' gains and losses differ, the balances show it."""
    before, blocks = fitting(), _returning(copy(ALICE.recipient, 5_000), RETURNED[1])
    assert noted(blocks) == []
    gains = [
        EpochLegs(each, 2).gain(shard, summary(shard))
        for shard in (ZERO, ONE)
        for each in (before, blocks)
    ]
    assert (gains[1] - gains[0], gains[3] - gains[2]) == (4_400, -4_400)


def test_an_account_that_is_deleted_or_created_belongs_to_its_shard() -> None:
    gone = EntryCopy(ALICE.recipient, b"")
    assert noted(_returning(gone, RETURNED[1])) == []
    assert noted(_returning(*RETURNED, lent=(gone, LENT[1]))) == []


def _with_legs(shard_id: ShardId, change: Callable[[Legs], Legs]) -> Blocks:
    blocks = fitting()
    block = blocks[shard_id]
    return blocks | {shard_id: replace(block, legs=change(block.legs))}


def _with_write_set(**changes: Any) -> Blocks:
    def change(legs: Legs) -> Legs:
        return legs._replace(tickets=(legs.tickets[0]._replace(**changes),))

    return _with_legs(ZERO, change)


def _returning(*returned: EntryCopy, lent: tuple[EntryCopy, ...] = LENT) -> Blocks:
    blocks = _with_legs(ONE, lambda legs: legs._replace(tickets=(ExecutionLeg(1, 7, lent),)))
    return blocks | {ZERO: _with_write_set(returned=returned)[ZERO]}


def _with_credit(**changes: Any) -> Blocks:
    def change(legs: Legs) -> Legs:
        ((source, (credit,)),) = legs.credits
        assert isinstance(credit, Credit)
        return legs._replace(credits=(CreditsFrom(source, (credit._replace(**changes),)),))

    return _with_legs(ONE, change)


def _with_second_call() -> Blocks:
    """Shard 0 executes a call under the same ticket."""
    blocks = fitting()
    zero, entries = blocks[ZERO], blocks[ONE].entries + blocks[ZERO].entries
    legs = zero.legs._replace(tickets=(ExecutionLeg(1, 7, ()),))
    return blocks | {ZERO: replace(zero, entries=entries, legs=legs)}


def _with_row_credit(sent: int) -> Blocks:
    """Bob gets 5 in a row. Shard 0 says that it has sent another amount."""
    blocks, row = fitting(), BOB.recipient + bytes(32)
    zero, one = (blocks[shard_id] for shard_id in (ZERO, ONE))
    ((source, taken),) = one.legs.credits
    arrived = CreditsFrom(source, (*taken, RowCredit.of(row, 5)))
    return {
        ZERO: replace(zero, legs=zero.legs._replace(row_credits=(RowCredit.of(row, sent),))),
        ONE: replace(one, legs=one.legs._replace(credits=(arrived,))),
    }


def test_row_credits_arrive_behind_the_money() -> None:
    assert noted(_with_row_credit(5)) == []


MISFITS: dict[str, tuple[Blocks, str]] = {
    "more arrives in a row": (_with_row_credit(4), "shard 0 shipped other credits"),
    "a wei more arrives": (_with_credit(amount=Wei(31)), "shard 0 shipped other credits"),
    "it arrives at somebody else": (
        _with_credit(recipient=ALICE.recipient),
        "shard 0 shipped other credits",
    ),
    "it arrives under another key": (
        _with_credit(shard_key=ShardKey(3)),
        "shard 0 shipped other credits",
    ),
    "nothing arrives": (
        _with_legs(ONE, lambda legs: legs._replace(credits=())),
        "shard 0 shipped other credits",
    ),
    "the destination has no block": (
        {ZERO: fitting()[ZERO]},
        "shard 0 shipped other credits than shard 1 took",
    ),
    "nobody called": (_with_write_set(ticket=8), "ticket 8, which no other shard executed"),
    "the call was here": (_with_second_call(), "2 calls were executed under 1 tickets"),
    "another position": (_with_write_set(position=2), "different positions"),
    "an account that wasn't borrowed": (
        _returning(*RETURNED, lent=LENT[:1]),
        f"{CONTRACT.hex()}, which ticket 7 returned, wasn't borrowed from shard 0",
    ),
    "only a reference was borrowed": (
        _returning(*RETURNED, lent=(structs.replace(LENT[0], is_reference=True), LENT[1])),
        "wasn't borrowed from shard 0",
    ),
    "an account of another shard": (
        _returning(RETURNED[0], lent=(copy(ALICE.recipient, 1_000, KEY_1),)),
        "wasn't borrowed from shard 0",
    ),
    "an account that moves away": (
        _returning(copy(ALICE.recipient, 600, KEY_1)),
        "doesn't live in shard 0",
    ),
    "a reference with money": (
        _returning(copy(CONTRACT, 1, KEY_1)),
        "doesn't live in shard 0",
    ),
    "legs out of order": (
        _with_legs(ZERO, lambda legs: legs._replace(tickets=(WriteSet(2, 3, ()), *legs.tickets))),
        "serial order",
    ),
    "two calls whose transactions share a position": (
        _with_legs(
            ONE, lambda legs: legs._replace(tickets=(ExecutionLeg(0, 3, (), 2), *legs.tickets))
        ),
        "serial order",
    ),
    "one leg twice": (
        _with_legs(ZERO, lambda legs: legs._replace(tickets=legs.tickets * 2)),
        "serial order",
    ),
}


@pytest.mark.parametrize("name", MISFITS)
def test_a_mismatch_is_found(name: str) -> None:
    blocks, words = MISFITS[name]
    assert any(words in each for each in noted(blocks)), noted(blocks)


def test_a_transfer_that_is_not_a_transaction_is_corrupt() -> None:
    blocks = fitting()
    entry = structs.replace(blocks[ZERO].entries[0], raw=b"\x02garbage")
    with pytest.raises(Corrupt, match="not a transaction"):
        EpochLegs({ZERO: replace(blocks[ZERO], entries=(entry,))}, 2)
