"""Transactions that need the same entries of other shards share one loan, and each has its own result."""

from __future__ import annotations

from random import Random

import pytest

from quarkparsec.chain.legs import WriteSet
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.shard.lanes.groups import GROUP_MAX, Borrower, Groups, Loan
from quarkparsec.state.account import Account
from quarkparsec.types import LockType, Nonce, Recipient, ShardId, ShardKey, Wei, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need
from tests.runners.assembler import assemble
from tests.shard.neighbours import ETHER, PEOPLE, Neighbours, Settled, contract_at, sign
from tests.shard.programs import COUNTER, word_of

FROM = ShardId(1)
HOT, WARM, COLD = (Recipient(bytes((number,)) * 20) for number in (1, 2, 3))
SENDER = Recipient(bytes((9,)) * 20)


def member(ticket: int, *needs: Need) -> Borrower:
    item = lanes.Execute(ticket, 1, 0, b"", SENDER, ShardKey(0), (), ())
    return Borrower(FROM, item, needs)


def reading(*keys: bytes) -> tuple[Need, ...]:
    return tuple([Need(key, ShardKey(2)) for key in keys])


def writing(*keys: bytes) -> tuple[Need, ...]:
    return tuple([Need(key, ShardKey(2), LockType.WRITE) for key in keys])


# --- who joins whom


def test_a_transaction_leads_at_once_if_nothing_is_in_its_way() -> None:
    groups = Groups()
    for ticket, needs in enumerate((writing(HOT), writing(COLD), reading(WARM), reading(WARM))):
        group = groups.enter(member(ticket, *needs))
        assert group is not None
        assert (group.leader.item.ticket, group.members, group.for_others) == (ticket, (), ())
    assert not groups.has_waiting


@pytest.mark.parametrize(
    ("held", "wanted"),
    [(writing(HOT), writing(HOT)), (writing(HOT), reading(HOT)), (reading(HOT), writing(HOT))],
)
def test_those_in_each_others_way_wait_for_the_leader(
    held: tuple[Need, ...], wanted: tuple[Need, ...]
) -> None:
    groups = Groups()
    groups.enter(member(1, *held))
    assert groups.enter(member(2, *wanted)) is None
    assert groups.has_waiting
    assert groups.next() is None, "the leader isn't back yet"
    groups.end(1)
    group = groups.next()
    assert group is not None
    assert group.leader.item.ticket == 2


def test_the_oldest_leads_those_that_need_the_same() -> None:
    groups = Groups()
    groups.enter(member(1, *writing(HOT, COLD)))
    for ticket, keys in ((7, (HOT,)), (5, (HOT, WARM)), (6, (COLD,)), (8, (HOT, WARM))):
        groups.enter(member(ticket, *writing(*keys)))
    groups.end(1)
    first, second = groups.next(), groups.next()
    assert first is not None
    assert first.leader.item.ticket == 5
    assert [each.item.ticket for each in first.members] == [7, 8]
    assert first.for_others == writing(HOT, WARM)
    assert second is not None
    assert second.leader.item.ticket == 6, "it shares nothing with the others"
    assert groups.next() is None


def test_a_group_has_a_limit() -> None:
    groups = Groups()
    for ticket in range(GROUP_MAX + 5):
        groups.enter(member(ticket, *writing(HOT)))
    groups.end(0)
    group = groups.next()
    assert group is not None
    assert len(group.members) == GROUP_MAX
    assert groups.next() is None
    assert len(groups.end(1)) == GROUP_MAX


def test_members_wait_again_if_their_leader_fails() -> None:
    groups = Groups()
    for ticket in range(4):
        groups.enter(member(ticket, *writing(HOT)))
    groups.end(0)
    groups.next()
    groups.disband(1)
    group = groups.next()
    assert group is not None
    assert (group.leader.item.ticket, len(group.members)) == (2, 1)


def test_whoever_has_waited_for_too_long_leaves_and_ends_the_group() -> None:
    groups = Groups()
    for ticket in range(4):
        groups.enter(member(ticket, *writing(HOT)))
    groups.end(0)
    groups.next()
    assert groups.leave(2)
    assert not groups.leave(2)
    group = groups.next()
    assert group is not None, "the lost leader isn't in the way any more"
    assert group.leader.item.ticket == 3


def test_all_leave_when_the_lanes_time_is_up() -> None:
    groups = Groups()
    for ticket in range(4):
        groups.enter(member(ticket, *writing(HOT)))
    assert {each.item.ticket for each in groups.leave_all()} == {1, 2, 3}
    assert not groups.has_waiting


def test_an_entry_is_lent_from_where_the_leader_has_borrowed_it() -> None:
    """A member's prediction may have guessed another place, which has also lent something."""
    at, other = contract_at(2), contract_at(3)
    accounts = {
        who: Account(Nonce(1), Wei(5), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(who))
        for who in (at, other)
    }
    borrowed = tuple([EntryCopy(who, account.encode()) for who, account in accounts.items()])
    needs = tuple([Need(who, home_key(who), LockType.WRITE) for who in accounts])
    loan = Loan(lanes.Execute(1, 2, 0, b"", SENDER, ShardKey(0), needs, borrowed), 4)
    lent = loan.lend_to(member(2, Need(at, home_key(other), LockType.WRITE)))
    assert lent.borrowed == borrowed[:1]
    assert lent.needs == needs[:1]


# --- on real states

EXCHANGE, TOKEN = contract_at(0), contract_at(2)
LEDGER = assemble("CALLDATASIZE 1 SLOAD ADD 1 SSTORE ORIGIN SLOAD 1 ADD ORIGIN SSTORE STOP")
"""Counts all calls' bytes in slot 1, and each sender's calls in a slot of its own."""
TRADERS = [wallet for group in PEOPLE for wallet in group]


def trading(*others: Recipient) -> bytes:
    """A contract that calls the token with its own input and one wei, and then other contracts."""
    trade = f"0 0 CALLDATASIZE 0 1 {word_of(TOKEN)} GAS CALL 0 SSTORE"
    calls = [f"0 0 0 0 0 {word_of(other)} GAS CALL 0 SSTORE" for other in others]
    return assemble(" ".join((trade, *calls, "STOP")))


def exchange() -> Neighbours:
    """One trader has traded, so the exchange's shard knows what a trade needs."""
    shards = Neighbours({EXCHANGE: trading(), TOKEN: LEDGER})
    shards.run(sign(TRADERS[0], 0, EXCHANGE, data=b"swap1"))
    return shards


def trades(shards: Neighbours, data: bytes = b"swap22") -> list[Transaction]:
    return [sign(each, shards.nonce(each.recipient), EXCHANGE, data=data) for each in TRADERS]


def loans(settled: Settled) -> int:
    """How many tickets have locked the token's common slot."""
    slot = TOKEN + (1).to_bytes(32, "big")
    orders = [item for message in settled.network.delivered for item in message.items]
    return len(
        {
            order.ticket
            for order in orders
            if isinstance(order, lanes.TryLock) and any(need.key == slot for need in order.needs)
        }
    )


@pytest.mark.parametrize("seed", range(10))
def test_calls_that_write_the_same_slot_share_loans(seed: int) -> None:
    shards = exchange()
    wanted = trades(shards)
    settled = shards.run(*wanted, random=Random(seed))
    assert [settled.done(trade).receipt.status for trade in wanted] == [1] * len(TRADERS)
    assert loans(settled) <= 3
    assert shards.slot(TOKEN, 1) == 5 + 6 * len(TRADERS)
    assert shards.balance(TOKEN) == ETHER + 1 + len(TRADERS)
    counts = [shards.slot(TOKEN, int.from_bytes(each.recipient, "big")) for each in TRADERS]
    assert counts == [2] + [1] * (len(TRADERS) - 1)


@pytest.mark.parametrize("seed", range(10))
def test_they_are_right_even_if_messages_are_lost_and_repeated(seed: int) -> None:
    shards = exchange()
    wanted = trades(shards)
    settled = shards.run(*wanted, random=Random(seed), lost=0.1, repeated=0.3)
    assert [settled.done(trade).receipt.status for trade in wanted] == [1] * len(TRADERS)
    assert shards.slot(TOKEN, 1) == 5 + 6 * len(TRADERS)


@pytest.mark.parametrize("seed", range(5))
def test_each_has_its_own_result(seed: int) -> None:
    """Some revert, one can't pay, one has a wrong nonce. The others don't notice."""
    shards = exchange()
    wanted = trades(shards)
    wanted[3] = sign(TRADERS[3], 0, EXCHANGE, data=b"swap22", gas_limit=30_000)
    wanted[5] = sign(TRADERS[5], 0, EXCHANGE, data=b"swap22", value=ETHER)
    wanted[7] = sign(TRADERS[7], 1, EXCHANGE, data=b"swap22")
    settled = shards.run(*wanted, random=Random(seed))
    ended = [[each.receipt.status for each in settled.places(trade)] for trade in wanted]
    assert (ended.pop(7), ended.pop(5), ended.pop(3)) == ([], [], [0])
    assert ended == [[1]] * (len(TRADERS) - 3)
    assert shards.slot(TOKEN, 1) == 5 + 6 * (len(TRADERS) - 3)


def test_the_lender_has_a_write_set_for_each_in_their_order() -> None:
    shards = exchange()
    settled = shards.run(*trades(shards))
    places = [(leg.position, leg.ticket) for leg in settled.legs(WriteSet, 2)]
    calls = {(leg.position, leg.ticket) for leg in settled.calls}
    assert places == sorted(set(places))
    assert calls <= set(places)


def test_a_call_of_a_known_function_that_needs_more_finds_it_out_alone() -> None:
    """Only the later traders' token calls another contract."""
    more = contract_at(3)
    shards = Neighbours({EXCHANGE: trading(more), TOKEN: LEDGER, more: COUNTER})
    shards.run(sign(TRADERS[0], 0, EXCHANGE, data=b"swap1", gas_limit=60_000))
    wanted = trades(shards)
    settled = shards.run(*wanted)
    assert [settled.done(trade).receipt.status for trade in wanted] == [1] * len(TRADERS)
    assert shards.slot(more, 0) == len(TRADERS)
