"""Several shards do exactly what one shard does with the same transactions in their serial order."""

from collections.abc import Iterator, Sequence
from random import Random

import pytest
from hypothesis import given

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.outcome import Done
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Recipient, ShardId, Slot, home_key
from tests.runners.dict_state import DictState
from tests.shard.four_shards import DEPLOYER, ETHER, FourShards
from tests.shard.lanes.tickets.intents import (
    CONTRACTS,
    NETWORKS,
    TURNS,
    WALLETS,
    WISHES,
    Intent,
    fresh,
    signed,
)
from tests.shard.programs import CREATE2_DEPLOYER
from tests.shard.rounds import RoundResult

Included = tuple[BodyEntry, Receipt]


def serial_order(settled: RoundResult) -> Iterator[Included]:
    """Lane 1 of all shards, then lane 2 by position and ticket, then lane 3."""
    first, ticketed, last = list[Included](), list[tuple[int, int, Included]](), list[Included]()
    for built in settled.blocks.values():
        block, legs = built.block, built.block.legs
        included = list(zip(block.entries, built.receipts, strict=True))
        calls_end = block.in_shard_count + legs.call_count
        first += included[: block.in_shard_count]
        of_entries = [call for call in legs.calls for _ in range(call.size)]
        calls = zip(of_entries, included[block.in_shard_count : calls_end], strict=True)
        ticketed += [(leg.position, leg.ticket, each) for leg, each in calls]
        last += included[calls_end:]
    ticketed.sort(key=lambda each: each[:2])
    yield from (*first, *(each for _, _, each in ticketed), *last)


def alone() -> WorkingState:
    """One shard with the same accounts."""
    state = DictState()
    for wallet in WALLETS:
        state.put(wallet.recipient, ETHER, shard_key=home_key(wallet.recipient))
    for at, code in CONTRACTS.items():
        state.put(at, ETHER, 1, code, shard_key=home_key(at))
    state.put(DEPLOYER, 0, 1, CREATE2_DEPLOYER, shard_key=home_key(DEPLOYER))
    return WorkingState(state, Place(ShardId(0), 1))


def home_of_state(shards: FourShards, who: Recipient) -> int:
    """The shard where an account lives."""
    return shards.contracts.get(who, home_key(who)) % len(shards.states)


@pytest.mark.slow
@TURNS
@given(WISHES, NETWORKS)
def test_several_shards_do_the_same_as_one(
    turn: int | None, intents: Sequence[Intent], network: tuple[int, float, float]
) -> None:
    """The second round has the predictions and the stale copies of the first."""
    shards, one = fresh(), alone()
    seed, lost, repeated = network
    for _ in range(2):
        settled = shards.run(
            *signed(shards, intents),
            random=Random(seed),
            lost=lost,
            repeated=repeated,
            turn=turn,
        )
        check_against(one, shards, settled)


def check_against(one: WorkingState, shards: FourShards, settled: RoundResult) -> None:
    """Run a round's transactions in one shard, and compare the receipts and the accounts."""
    seen = {*CONTRACTS, *[wallet.recipient for wallet in WALLETS], DEPLOYER}
    for entry, receipt in serial_order(settled):
        transaction = decode_transaction(entry.raw, entry.sender)
        done = execute(one, transaction, entry.frame_key, shards.context())
        assert isinstance(done, Done)
        assert (done.status, done.logs) == (receipt.status, receipt.logs)
        assert (done.gas_used, done.contract) == (receipt.gas_used, receipt.contract)
        if done.contract is not None:
            seen.add(done.contract)
    for who in seen:
        shard, mine = home_of_state(shards, who), one.journal.entry(who)
        account = shards.account(who, shard)
        assert (account is not None) == mine.exists
        if account is not None:
            assert (account.nonce, account.balance) == (mine.nonce, mine.balance)
            assert account.code_hash == mine.code_hash
        for number in range(5):
            slot = Slot(number.to_bytes(32, "big"))
            assert shards.slot(who, number, shard) == one.journal.storage(who, slot)
