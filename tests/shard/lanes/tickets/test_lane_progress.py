"""Lane 2 on real states: a call that succeeds on one plain EVM succeeds here, too. It never stalls."""

from typing import Final

import pytest

from quarkparsec.shard.lanes.run import TICKET_LANE_BUDGET_MS
from quarkparsec.types import Recipient, home_key
from tests.runners.assembler import assemble
from tests.shard.four_shards import ETHER, PEOPLE, SHARD_COUNT, FourShards, contract_at, sign
from tests.shard.lanes.tickets.scenes import MINTING, statuses
from tests.shard.programs import COUNTER, calling, word_of
from tests.simulation.wallet import wallets

ALICE: Final = PEOPLE[0][0]
EVERYBODY: Final = [wallet for group in PEOPLE for wallet in group]
ROUTER, TOKEN = contract_at(0), contract_at(1)

TWO_COUNTERS: Final = assemble("0 SLOAD 1 ADD 0 SSTORE 1 SLOAD 1 ADD 1 SSTORE")
STORING: Final = assemble("ORIGIN 0 CALLDATALOAD SSTORE")
"""Stores the sender in the slot that it is given."""


def numbering(store: Recipient) -> bytes:
    """A contract that counts its calls in slot 0, and passes the number on."""
    return assemble(f"0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE 0 0 32 0 0 {word_of(store)} GAS CALL")


@pytest.mark.parametrize("key", range(4))
def test_a_contract_is_found_wherever_it_lives(key: int) -> None:
    shards = FourShards({ROUTER: calling(TOKEN), TOKEN: TWO_COUNTERS}, keys={TOKEN: key})
    assert statuses(shards, [sign(ALICE, 0, ROUTER, gas_limit=100_000)]) == [1]
    assert [shards.slot(TOKEN, slot, key) for slot in (0, 1)] == [1, 1]


@pytest.mark.slow
@pytest.mark.parametrize(
    "contracts",
    [{ROUTER: calling(TOKEN), TOKEN: MINTING}, {ROUTER: numbering(TOKEN), TOKEN: STORING}],
    ids=["borrowed counter", "own counter"],
)
def test_calls_that_change_what_the_others_need_all_succeed(
    contracts: dict[Recipient, bytes],
) -> None:
    crowd = [wallet for group in wallets(SHARD_COUNT, 10).values() for wallet in group]
    shards = FourShards(
        contracts, {(each.recipient, home_key(each.recipient)): ETHER for each in crowd}
    )
    sent = [sign(wallet, 0, ROUTER, gas_limit=100_000) for wallet in crowd]
    assert statuses(shards, sent, deadline_ms=TICKET_LANE_BUDGET_MS, delay_ms=1) == [1] * len(sent)
    assert all(shards.slot(TOKEN, number) for number in range(1, len(sent) + 1))


@pytest.mark.parametrize("callers", [1, len(EVERYBODY)])
def test_calls_are_executed_although_a_round_trip_takes_longer_than_the_lane(callers: int) -> None:
    shards = FourShards({ROUTER: calling(TOKEN), TOKEN: COUNTER})
    sent = [sign(wallet, 0, ROUTER, gas_limit=100_000) for wallet in EVERYBODY[-callers:]]
    found = statuses(shards, sent, deadline_ms=20, delay_ms=15)
    assert found == [1] * callers
    assert shards.slot(TOKEN, 0) == callers
