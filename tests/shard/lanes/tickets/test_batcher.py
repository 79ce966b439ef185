"""Batches on real states: transactions share a loan, each has its own result, and messages and runs are few."""

from collections import Counter
from collections.abc import Sequence
from random import Random

import pytest

from quarkparsec.chain.legs import ExecutionLeg, WriteSet
from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.lanes.tickets.batcher import BATCH_MAX
from quarkparsec.types import Recipient
from quarkparsec.wire import lanes
from tests.runners.assembler import assemble
from tests.shard.four_shards import (
    ETHER,
    PEOPLE,
    SHARD_COUNT,
    SHARDS,
    FourShards,
    contract_at,
    home_of,
    number_of,
    sign,
)
from tests.shard.lanes.tickets.scenes import CROWD, MINTING, crowded, said, statuses
from tests.shard.programs import COUNTER, calling, word_of
from tests.shard.rounds import RoundResult
from tests.simulation.wallet import Wallet

EXCHANGE, TOKEN = contract_at(0), contract_at(2)
LEDGER = assemble("CALLDATASIZE 1 SLOAD ADD 1 SSTORE ORIGIN SLOAD 1 ADD ORIGIN SSTORE STOP")
"""Counts all calls' bytes in slot 1, and each sender's calls in a slot of its own."""
TRADERS = [wallet for group in PEOPLE for wallet in group]


def trading(*others: Recipient) -> bytes:
    """A contract that calls the token with its own input and one wei, and then other contracts."""
    trade = f"0 0 CALLDATASIZE 0 1 {word_of(TOKEN)} GAS CALL 0 SSTORE"
    calls = [f"0 0 0 0 0 {word_of(other)} GAS CALL 0 SSTORE" for other in others]
    return assemble(" ".join((trade, *calls, "STOP")))


def exchange() -> FourShards:
    """One trader has traded, so the exchange's shard has stale copies of the token."""
    shards = FourShards({EXCHANGE: trading(), TOKEN: LEDGER})
    shards.run(sign(TRADERS[0], 0, EXCHANGE, data=b"swap1"))
    return shards


def trades(shards: FourShards, data: bytes = b"swap22") -> list[Transaction]:
    return [sign(each, shards.nonce(each.recipient), EXCHANGE, data=data) for each in TRADERS]


def loans(settled: RoundResult) -> int:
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


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_calls_that_write_the_same_slot_share_loans(seed: int) -> None:
    shards = exchange()
    wanted = trades(shards)
    settled = shards.run(*wanted, random=Random(seed))
    assert [settled.done(trade).receipt.status for trade in wanted] == [1] * len(TRADERS)
    assert loans(settled) <= SHARD_COUNT, "at most one for each submission"
    assert shards.slot(TOKEN, 1) == 5 + 6 * len(TRADERS)
    assert shards.balance(TOKEN) == ETHER + 1 + len(TRADERS)
    counts = [shards.slot(TOKEN, int.from_bytes(each.recipient, "big")) for each in TRADERS]
    assert counts == [2] + [1] * (len(TRADERS) - 1)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_calls_that_share_loans_are_right_even_if_messages_are_lost_and_repeated(
    seed: int,
) -> None:
    shards = exchange()
    wanted = trades(shards)
    settled = shards.run(*wanted, random=Random(seed), lost=0.1, repeated=0.3)
    assert [settled.done(trade).receipt.status for trade in wanted] == [1] * len(TRADERS)
    assert shards.slot(TOKEN, 1) == 5 + 6 * len(TRADERS)


@pytest.mark.parametrize("seed", range(5))
def test_each_transaction_of_a_batch_has_its_own_result(seed: int) -> None:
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


def test_a_call_that_needs_more_than_its_hint_says_finds_that_out() -> None:
    """Only the later traders' token calls another contract."""
    more = contract_at(3)
    shards = FourShards({EXCHANGE: trading(more), TOKEN: LEDGER, more: COUNTER})
    shards.run(sign(TRADERS[0], 0, EXCHANGE, data=b"swap1", gas_limit=60_000))
    wanted = trades(shards)
    settled = shards.run(*wanted)
    assert [settled.done(trade).receipt.status for trade in wanted] == [1] * len(TRADERS)
    assert shards.slot(more, 0) == len(TRADERS)


# --- messages


def calls_of(senders: Sequence[Wallet], count: int, to: Recipient, gas: int) -> list[Transaction]:
    """`count` calls, whose senders alternate."""
    turns = [divmod(index, len(senders)) for index in range(count)]
    return [sign(senders[who], nonce, to, gas_limit=gas) for nonce, who in turns]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("home", [0, 1], ids=["senders beside it", "senders elsewhere"])
def test_two_hundred_transactions_take_as_many_messages_as_ten(home: int, seed: int) -> None:
    counts = []
    for count in (10, 200):
        shards = crowded({EXCHANGE: calling(TOKEN), TOKEN: COUNTER})
        shards.run(sign(CROWD[SHARDS[3]][0], 0, EXCHANGE))  # leaves stale copies
        sent = calls_of(CROWD[SHARDS[home]], count, EXCHANGE, 73_000)
        settled = shards.run(*sent, random=Random(seed))
        assert shards.slot(TOKEN, 0) == 1 + count
        counts.append(Counter(map(type, said(settled, object))))
    assert counts[0] == counts[1]
    assert counts[0][lanes.CommitTicket] == 1 + home


def test_calls_of_a_contract_that_was_never_seen_share_what_they_find() -> None:
    shards = crowded({EXCHANGE: calling(TOKEN), TOKEN: COUNTER})
    settled = shards.run(*calls_of(CROWD[SHARDS[0]], 200, EXCHANGE, 73_000))
    assert shards.slot(TOKEN, 0) == 200
    assert len(said(settled, lanes.CommitTicket)) <= 8


def test_a_batch_has_a_limit() -> None:
    shards = crowded({TOKEN: b"\0"})
    settled = shards.run(*calls_of(CROWD[SHARDS[1]], BATCH_MAX + 5, TOKEN, 30_000))
    assert [call.size for call in settled.legs(ExecutionLeg)] == [BATCH_MAX, 5]
    commits = said(settled, lanes.CommitTicket)
    assert [sum(bool(writes.returned) for writes in each.by_calls) for each in commits] == [1, 1]


# --- runs


def pair_of(token: Recipient) -> bytes:
    """A contract that counts in slot 0, and calls the token in slot 1. A call with data puts the token there."""
    swap = assemble("0 SLOAD 1 ADD 0 SSTORE 0 0 0 0 0 1 SLOAD GAS CALL STOP")
    choose = assemble(f"CALLDATASIZE {4 + len(swap)} JUMPI")
    return choose + swap + assemble(f"JUMPDEST {word_of(token)} 1 SSTORE STOP")


@pytest.mark.parametrize("home", range(SHARD_COUNT))
def test_a_swap_over_three_shards_runs_once_even_for_a_new_sender(
    runs: Counter[bytes], home: int
) -> None:
    """Only the pair's storage says which token it calls. The exchange counts, so the swaps stay in its shard."""
    pair, first, new = contract_at(1), PEOPLE[3][1], PEOPLE[home][0]
    counting = assemble("9 SLOAD 1 ADD 9 SSTORE") + calling(pair)
    shards = FourShards({EXCHANGE: counting, pair: pair_of(TOKEN), TOKEN: LEDGER})
    shards.run(sign(first, 0, pair, data=b"open"))
    shards.run(sign(first, 1, EXCHANGE))
    swaps = [sign(new, nonce, EXCHANGE) for nonce in range(3)]
    for each in swaps:
        shards.run(each)
    assert [runs[each.hash] for each in swaps] == [1, 1, 1]
    assert (shards.slot(pair, 0), shards.slot(TOKEN, number_of(new.recipient))) == (4, 3)


def appending(executing: Sequence[int], each: int) -> tuple[FourShards, list[Transaction]]:
    """Calls of `each` senders of every executing shard that append to a list in shard 2, with little spare gas."""
    routers = {shard: contract_at(shard) for shard in executing}
    shards = crowded({**dict.fromkeys(routers.values(), calling(TOKEN)), TOKEN: MINTING})
    return shards, [
        sign(wallet, 0, router, gas_limit=95_000)
        for shard, router in routers.items()
        for wallet in CROWD[SHARDS[shard]][:each]
    ]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("each", [10, 50])
@pytest.mark.parametrize("executing", [(0,), (0, 1), (0, 1, 3)], ids=str)
def test_senders_who_append_to_one_list_are_all_executed_in_a_few_runs_each(
    runs: Counter[bytes], executing: Sequence[int], each: int, seed: int
) -> None:
    shards, sent = appending(executing, each)
    assert statuses(shards, sent, random=Random(seed)) == [1] * len(sent)
    assert shards.epoch <= 2 + 2 * len(executing)
    listed = [shards.slot(TOKEN, number) for number in range(1, len(sent) + 1)]
    assert sorted(listed) == sorted([number_of(call.sender) for call in sent])
    assert runs.total() <= 6 * len(sent)


def test_appends_to_one_list_are_all_executed_although_the_tickets_of_one_shard_stay_older() -> (
    None
):
    assert statuses(*appending((0, 1), 20), ticket_lead=20) == [1] * 40


@pytest.mark.slow
@pytest.mark.parametrize("executing", [(0,), (0, 1)], ids=str)
def test_senders_who_append_to_one_list_all_succeed_although_they_wait_for_several_epochs(
    executing: Sequence[int],
) -> None:
    shards, sent = appending(executing, 50 // len(executing))
    assert statuses(shards, sent, deadline_ms=60, delay_ms=2) == [1] * len(sent)
    assert shards.epoch > 1


# --- turns


@pytest.mark.parametrize("seed", range(5))
def test_the_senders_of_all_shards_get_a_turn_in_a_full_block(seed: int) -> None:
    """Each shard alone could fill the block, because every call uses all its gas."""
    shards = crowded({TOKEN: b"\xfe"})
    sent = [sign(wallet, 0, TOKEN) for shard in (0, 1, 3) for wallet in CROWD[SHARDS[shard]]]
    block = shards.run(*sent, random=Random(seed)).block(2)
    turns = Counter(home_of(entry.sender) for entry in block.entries)
    assert turns.total() == 30
    assert turns.keys() == {0, 1, 3}
