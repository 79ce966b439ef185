"""Which locations a gateway remembers, and when it forgets them. tests/cluster/gateway tests its decisions."""

from dataclasses import replace
from typing import Final

import pytest

from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.jsonrpc.gateway.routing import ADMITTED_S, Placement
from quarkparsec.root.contract_filter import ContractFilter
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Address, Epoch, Recipient, ShardKey, home_key
from quarkparsec.wire.root_queries import Location
from tests.chain.blocks import header, root_block, summary
from tests.shard.calls.cluster_in_memory import genesis_with
from tests.simulation.wallet import wallets

CONTRACT: Final = Recipient(b"\x55" * 20)
AT_HOME: Final = Location(home_key(CONTRACT), is_contract=False)
KEY: Final = ShardKey(9)

ALICE, BOB, *_ = wallets(2, 2)[0]  # type: ignore[index]


def placement_at(epoch: int) -> Placement:
    """A placement that has seen every block up to this one."""
    placement = Placement(genesis_with({}, 2))
    for number in range(1, epoch + 1):
        placement.take(root_block(number, summary(0), summary(1)))
    return placement


def test_a_location_is_remembered_until_a_block_creates_a_contract_there() -> None:
    placement = placement_at(3)
    placement.learn({CONTRACT: AT_HOME}, Epoch(3))
    assert placement.known([CONTRACT]) == {CONTRACT: AT_HOME}
    placement.take(root_block(4, summary(0), summary(1)))
    assert placement.known([CONTRACT]) == {CONTRACT: AT_HOME}
    placement.take(root_block(5, summary(0, Address(CONTRACT, KEY)), summary(1)))
    assert placement.known([CONTRACT]) == {}


def test_an_answer_that_is_older_than_the_last_block_is_not_remembered() -> None:
    placement = placement_at(4)
    placement.learn({CONTRACT: AT_HOME}, Epoch(3))
    assert placement.known([CONTRACT]) == {}


@pytest.mark.parametrize("number", [5, 9])
def test_missed_blocks_clear_the_remembered_locations(number: int) -> None:
    placement = placement_at(3)
    placement.learn({CONTRACT: AT_HOME}, Epoch(3))
    placement.take(root_block(number, summary(0), summary(1)))
    assert placement.known([CONTRACT]) == {}


def test_with_a_filter_only_contracts_are_left_to_the_directory() -> None:
    placement = placement_at(3)
    placement.learn_filter(ContractFilter(Epoch(3)))
    well_known = next(iter(genesis_with({}, 2).well_known))
    assert placement.known([CONTRACT, well_known]) == {CONTRACT: AT_HOME}
    placement.take(root_block(4, summary(0), summary(1, Address(CONTRACT, KEY))))
    assert placement.known([CONTRACT]) == {}
    assert not placement.needs_filter


def test_a_filter_that_lacks_a_block_is_not_used() -> None:
    placement = placement_at(3)
    placement.learn_filter(ContractFilter(Epoch(2)))
    assert (placement.known([CONTRACT]), placement.needs_filter) == ({}, True)
    placement.learn_filter(ContractFilter(Epoch(4)))
    for number in 4, 5:
        placement.take(root_block(number, summary(0), summary(1)))
        assert placement.known([CONTRACT]) == {CONTRACT: AT_HOME}
    placement.take(root_block(7, summary(0), summary(1)))
    assert (placement.known([CONTRACT]), placement.needs_filter) == ({}, True)


def test_an_admitted_creations_location_is_remembered_until_it_is_in_a_block() -> None:
    placement = placement_at(0)
    creation = ALICE.sign(0, None, data=b"\x00")
    created = create_address(ALICE.recipient, 0)
    call = BOB.sign(0, created)
    unknown = {created: Location(home_key(created), is_contract=False)}

    def key_and_code() -> tuple[int, bool]:
        (submission,) = placement.submissions([call], unknown, 2)
        return submission.frame_key, submission.runs_code

    assert key_and_code() == (home_key(created), False)
    placement.remember([(creation, KEY)])
    assert key_and_code() == (KEY, True)
    assert placement.keys_of(creation.hash) == (home_key(ALICE.recipient), KEY)
    placement.take(root_block(1, summary(0, Address(created, KEY)), summary(1)))
    assert key_and_code() == (home_key(created), False)


def test_a_transactions_shards_are_forgotten_once_nobody_asks_for_it() -> None:
    placement, polled, left = placement_at(0), ALICE.sign(0, CONTRACT), ALICE.sign(1, CONTRACT)
    placement.remember([(polled, KEY), (left, KEY)])
    for number in (1, 2):
        later = header(number=number, timestamp=number * ADMITTED_S)
        placement.take(root_block(number, summary(0), summary(1), header=later))
        assert placement.keys_of(polled.hash) == (home_key(ALICE.recipient), KEY)
    assert placement.keys_of(left.hash) == ()


def test_a_creation_gets_the_key_that_its_access_list_requests() -> None:
    creation = ALICE.sign(0, None, data=b"\x00", listed=(PLACEMENT,), slots=(KEY.to_bytes(32),))
    (submission,) = placement_at(0).submissions([creation], {}, 2)
    assert submission.frame_key == KEY


def test_an_unsigned_call_goes_to_its_contracts_current_location() -> None:
    placement = placement_at(0)
    placement.remember([(ALICE.sign(0, None, data=b"\x00"), KEY)])
    created = create_address(ALICE.recipient, 0)
    at_home = {created: Location(home_key(created), is_contract=False)}
    assert placement.key_of_call(created, None, BOB.recipient, (), at_home) == home_key(created)


@pytest.mark.parametrize(("contract_calls", "key"), [("any_key", KEY), ("same_key", ShardKey(1))])
def test_a_named_key_only_counts_for_a_contract_under_the_contract_rule(
    contract_calls: str, key: ShardKey
) -> None:
    placement = Placement(genesis_with({}, 2, contract_calls=contract_calls))
    contract, user = {CONTRACT: Location(KEY, is_contract=True)}, {CONTRACT: AT_HOME}
    to_contract = (CONTRACT, ShardKey(1), BOB.recipient, ())
    assert placement.key_of_call(*to_contract, contract) == key
    assert placement.key_of_call(*to_contract, user) == 1


@pytest.mark.parametrize(("fork", "stays"), [("cancun", False), ("prague", True)])
def test_a_call_of_the_history_contract_stays_in_its_senders_shard(fork: str, stays: bool) -> None:
    genesis = genesis_with({}, 2, fork=fork)
    placement, block = Placement(genesis), root_block(1, summary(0), summary(1))
    placement.take(replace(block, rules=genesis.rules.made_true(Epoch(1))))
    known = {HISTORY_ADDRESS: Location(home_key(HISTORY_ADDRESS), is_contract=False)}
    key = placement.key_of_call(HISTORY_ADDRESS, None, ALICE.recipient, (), known)
    assert key == home_key(ALICE.recipient if stays else HISTORY_ADDRESS)
