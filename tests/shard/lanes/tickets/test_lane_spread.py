"""Lane 2 on real states, with slots of spread contracts that all calls use: a counter, and a token's pause."""

from collections import Counter
from collections.abc import Iterable
from functools import partial
from random import Random

import pytest

from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.spreading import part_of
from quarkparsec.types import LockType, Recipient, Slot
from quarkparsec.wire import lanes
from tests.runners.assembler import deploying
from tests.shard.four_shards import PEOPLE, SHARDS, FourShards, home_of
from tests.shard.lanes.tickets.scenes import (
    CROWD,
    call,
    crowded,
    said,
    spread,
    statuses,
)
from tests.shard.rounds import RoundResult
from tests.simulation.contracts import TALLY_CODE, words
from tests.simulation.spread_tokens import MINT, NEW_TOKEN, PAUSE, PAUSED, TRANSFER
from tests.simulation.tokens import order

# --- a slot that every call writes


def keep_counting(
    shards: FourShards, counter: Recipient, epochs: int, **network: int
) -> list[RoundResult]:
    """Five senders of each shard always have a call waiting."""
    senders = [wallet for group in CROWD.values() for wallet in group[-5:]]
    waiting: dict[Recipient, Candidate] = {}
    rounds = []
    for epoch in range(epochs):
        for wallet in senders:
            if wallet.recipient not in waiting:
                waiting[wallet.recipient] = shards.candidate(call(shards, wallet, counter))
        rounds.append(settled := shards.run(*waiting.values(), random=Random(epoch), **network))
        waiting.update({each.transaction.sender: each for each in settled.learned})
        for sender in senders_in([settled]):
            del waiting[sender]
    return rounds


def senders_in(rounds: Iterable[RoundResult]) -> list[Recipient]:
    blocks = [built.block for each in rounds for built in each.blocks.values()]
    return [entry.sender for block in blocks for entry in block.entries]


@pytest.mark.slow
@pytest.mark.parametrize("ticket_lead", [0, 20])
@pytest.mark.parametrize("deadline_ms", [6, 20, 200])
def test_a_counter_is_exact_and_starves_nobody(deadline_ms: int, ticket_lead: int) -> None:
    """The shorter lanes have no time for the batches of all shards, and the same shard always has the oldest
    tickets."""
    shards = crowded({})
    counter = spread(shards, deploying(TALLY_CODE))
    network = {"deadline_ms": deadline_ms, "delay_ms": 2, "ticket_lead": ticket_lead}
    rounds = keep_counting(shards, counter, 16, **network)
    receipts = [one for each in rounds for built in each.blocks.values() for one in built.receipts]
    counts = sorted([int.from_bytes(each.logs[0].data, "big") for each in receipts])
    assert counts == [*range(1, len(receipts) + 1)]
    assert shards.spread_word(counter, words(0)) == len(receipts)
    for half in (rounds[:8], rounds[8:]):
        turns = Counter(map(home_of, set(senders_in(half))))
        assert turns == dict.fromkeys(SHARDS, 5)


# --- a slot that every call reads


def known_token() -> tuple[FourShards, Recipient]:
    """Every shard has called the token a few times, so it has the code and the formulas of `transfer`."""
    shards = crowded({})
    token = spread(shards, NEW_TOKEN)
    senders = [wallet for group in PEOPLE for wallet in group]
    mints = [call(shards, each, token, order(MINT, each.recipient, 100)) for each in senders]
    assert statuses(shards, mints) == [1] * len(senders)
    for payee in range(1, 4):
        sent = [call(shards, each, token, order(TRANSFER, payee << 100, 1, 0)) for each in senders]
        assert statuses(shards, sent) == [1] * len(senders)
    return shards, token


def transfers(shards: FourShards, token: Recipient, each: int) -> list[Transaction]:
    """Transfers of nothing from `each` senders of every shard to themselves. They share only the pause's slot."""
    senders = [wallet for group in CROWD.values() for wallet in group[-each:]]
    return [call(shards, one, token, order(TRANSFER, one.recipient, 0, 0)) for one in senders]


@pytest.mark.slow
def test_a_pause_costs_its_shard_one_lock_for_each_batch() -> None:
    shards, token = known_token()
    slot = Slot(words(PAUSED))
    key = part_of(token, slot) + slot
    for each in (2, 40):
        sent = transfers(shards, token, each)
        settled = shards.run(*sent)
        assert [settled.done(one).receipt.status for one in sent] == [1] * len(sent)
        needs = [need for asked in said(settled, lanes.TryLock) for need in asked.needs]
        locks = [need.lock_type for need in needs if need.key == key]
        assert locks == [LockType.READ] * (len(SHARDS) - 1)


@pytest.mark.slow
def test_exactly_the_calls_after_a_pause_in_the_serial_order_fail() -> None:
    """Senders of all shards pause the token and let it run again, each time amid the calls of others."""
    shards, token = known_token()
    is_paused, amid = False, 0
    for seed in range(16):
        pause = call(shards, PEOPLE[seed // 4][1], token, order(PAUSE, int(not is_paused)))
        sent = transfers(shards, token, 3)
        sent.insert(Random(seed).randrange(len(sent)), pause)
        settled = shards.run(*sent, random=Random(seed), lost=0.05, repeated=0.2)
        sent.sort(key=partial(serial_place, settled))
        before, after = sent.index(pause), len(sent) - 1 - sent.index(pause)
        ended = [settled.done(each).receipt.status for each in sent]
        assert ended == [int(not is_paused)] * before + [1] + [int(is_paused)] * after
        is_paused = not is_paused
        if before and after:
            amid += 1
    assert amid


def serial_place(settled: RoundResult, transaction: Transaction) -> tuple[int, ...]:
    """The lane, and the place within it."""
    shard_id = settled.done(transaction).shard_id
    block = settled.block(shard_id)
    index = [entry.raw for entry in block.entries].index(transaction.raw)
    if index < block.in_shard_count:
        return 1, shard_id, index
    leg = block.serial_order.position(index).call
    return 2, leg.position, leg.ticket, index
