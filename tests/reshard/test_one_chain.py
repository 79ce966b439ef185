"""Sharding can't be told from one node: random programs give the same results on any number of shards,
whether or not their contracts are spread."""

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from quarkparsec.shard.lanes.tickets.fetching_loan import FetchingLoan
from quarkparsec.state.account import Spread
from quarkparsec.types import Recipient
from tests.plants import Symptom, expect
from tests.reshard import programs
from tests.reshard.scenery import CONTRACTS, KEYS, RICH, VAULT, entries
from tests.reshard.shards import CHAIN, Shards
from tests.reshard.signing import Intent
from tests.runners.assembler import assemble
from tests.serializability.violation import require
from tests.settings import amount
from tests.shard.programs import calling
from tests.simulation.sabotage_lanes import PATCHES

ROUNDS = amount("RESHARD_ROUNDS", 60)

SPREADABLE = (*CONTRACTS, VAULT, *RICH)

FAR_CALL = (
    [Intent(RICH[0], CONTRACTS[0])],
    4,
    None,
    dict.fromkeys(CONTRACTS, calling(VAULT)),
    assemble("0 SLOAD 1 SLOAD"),
    1,
    False,
    set(),
)
"""The caller, the home of the vault and the vault are in three shards."""


def compare(
    wanted: list[Intent],
    count: int,
    split: int | None,
    codes: dict[Recipient, bytes],
    vault: bytes,
    shift: int,
    takes_turns: bool,
    spread: set[Recipient],
    at_home: bool = False,
) -> None:
    """Send the transactions to one shard and to many. Raises Violation if a result differs.

    `spread`: contracts that are, and users whose creations are. The results must be those without that.
    `at_home`: whether the chain has the rule `children_at_home`.
    """
    genesis = entries(codes, vault, has_abroad=False, shift=shift)
    unspread = Shards(1, genesis)
    genesis |= {
        address: entry._replace(spread=Spread.STORAGE if entry.code else Spread.CREATIONS)
        for address, entry in genesis.items()
        if address.recipient in spread
    }
    chain = CHAIN._replace(spread_contracts=True, children_at_home=at_home)
    one, many = (Shards(each, genesis, chain) for each in (1, count))
    many.takes_turns = takes_turns
    for index, intent in enumerate(wanted):
        if index == split:
            many.split()
        transaction = one.sign(intent)
        ours, plain = many.send(transaction, intent), one.send(transaction, intent)
        require(ours == plain, f"{intent}: one shard says {plain}, and many say {ours}")
        assert not spread or unspread.send(transaction, intent) == plain, (index, intent)
        assert many.own() == one.own(), (index, intent)


@settings(max_examples=ROUNDS, deadline=None, suppress_health_check=list(HealthCheck))
@given(
    st.tuples(
        st.lists(programs.intents(has_abroad=False), min_size=1, max_size=8),
        st.sampled_from([2, 4, 8]),
        st.none() | st.integers(0, 7),
        programs.codes(),
        programs.programs(),
        st.integers(0, len(KEYS) - 1),
        st.booleans(),
        st.sets(st.sampled_from(SPREADABLE)) | st.just(set(SPREADABLE)),
    )
)
@example(FAR_CALL)
@pytest.mark.parametrize("at_home", [False, True], ids=["with their factory", "at home"])
def test_random_programs_have_the_same_results_on_one_shard_and_on_many(
    at_home: bool,
    case: tuple[
        list[Intent], int, int | None, dict[Recipient, bytes], bytes, int, bool, set[Recipient]
    ],
) -> None:
    compare(*case, at_home)


def test_a_valid_call_that_is_dropped_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    PATCHES["gives stand-ins the home key"].plant(monkeypatch)
    monkeypatch.setattr(FetchingLoan, "_fetch_at", lambda *_: False)
    dropped = Symptom(r"one shard says Ending\(status=1.* many say None")
    expect(dropped, lambda _: compare(*FAR_CALL), range(1))


def test_a_transaction_in_a_turn_reads_the_row_that_it_has_credited():
    credits_then_reads = b"\xefPy3_steps:\x03\x00\x00\x00"
    caller, callee = CONTRACTS[2], CONTRACTS[0]
    codes = dict.fromkeys(CONTRACTS, assemble("STOP"))
    codes |= {caller: calling(callee), callee: credits_then_reads}
    compare([Intent(RICH[0], caller)], 4, None, codes, assemble("STOP"), 0, True, set(SPREADABLE))
