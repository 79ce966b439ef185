"""Lane 2 on real states: transactions that need several shards."""

from random import Random

import pytest

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.account import Account
from quarkparsec.types import Recipient, home_key
from tests.runners.assembler import deploying
from tests.shard.four_shards import (
    DEPLOYER,
    ETHER,
    GAS,
    PEOPLE,
    PRICE,
    SHARD_COUNT,
    FourShards,
    contract_at,
    home_of,
    nonce_for_home,
    number_of,
    requesting,
    salt_for_home,
    sign,
)
from tests.shard.programs import (
    COUNTER,
    CREATE2_DEPLOYER,
    REFUSER,
    SELF_DESTRUCTING,
    WITNESS,
    creating,
    paying,
    storing,
)

ALICE, BOB, CAROL = PEOPLE[0]
DORA = PEOPLE[1][0]
EVE = PEOPLE[2][0]
FAR = contract_at(2)
"""A contract on shard 2."""


# --- calls


def test_a_call_sent_to_the_contracts_home_follows_it_in_the_next_epoch() -> None:
    shards = FourShards()
    nonce = nonce_for_home(DORA.recipient, 2)
    creations = [sign(DORA, each, None, data=deploying(COUNTER)) for each in range(nonce + 1)]
    shards.run(*creations)
    contract = create_address(DORA.recipient, nonce)
    call = sign(ALICE, 0, contract, data=b"\1")
    settled = shards.run(Candidate(call, home_key(contract)))
    assert settled.places(call) == []
    (learned,) = settled.learned
    assert (learned.frame_key, learned.runs_code) == (home_key(DORA.recipient), True)
    shard_id, receipt = shards.run(call).done(call)
    assert (shard_id, receipt.status) == (1, 1)
    assert shards.slot(contract, 0, 1) == 1


def test_a_contract_on_another_shard_sees_the_sender_and_the_exact_value() -> None:
    shards = FourShards({FAR: WITNESS})
    call = sign(ALICE, 0, FAR, value=5)
    settled = shards.run(call)
    shard_id, receipt = settled.done(call)
    assert (shard_id, receipt.status) == (2, 1)
    alice = number_of(ALICE.recipient)
    assert [shards.slot(FAR, slot) for slot in range(3)] == [alice, alice, 5]
    assert shards.slot(FAR, 3) == ETHER - 5 - GAS * PRICE, "gas is bought before the call"
    assert shards.balance(FAR) == ETHER + 5
    assert shards.balance(ALICE.recipient) == ETHER - 5 - receipt.gas_used * PRICE
    assert shards.nonce(ALICE.recipient) == 1
    assert shards.account(ALICE.recipient, 2) is None


def test_the_receipt_is_in_the_contracts_shard_and_the_senders_part_in_its_own() -> None:
    shards = FourShards({FAR: WITNESS})
    call = sign(ALICE, 0, FAR, value=5)
    settled = shards.run(call)
    _, receipt = settled.done(call)
    (log,) = receipt.logs
    assert (log.recipient, [topic[-1] for topic in log.topics]) == (FAR, [8, 7])
    assert settled.block(2).header.logs_bloom == receipt.bloom
    (leg,) = settled.write_sets
    assert settled.legs(type(leg), 0) == [leg]
    (back,) = leg.returned
    account = Account.decode(back.account)
    assert (back.recipient, account.nonce) == (ALICE.recipient, 1)
    assert account.balance == ETHER - 5 - receipt.gas_used * PRICE
    assert [(each.position, each.ticket) for each in settled.calls] == [(leg.position, leg.ticket)]
    assert settled.block(0).entries == ()


def test_a_reverted_call_only_costs_gas() -> None:
    shards = FourShards({FAR: REFUSER})
    call = sign(ALICE, 0, FAR, value=5)
    _, receipt = shards.run(call).done(call)
    assert (receipt.status, receipt.logs) == (0, ())
    assert receipt.gas_used < 50_000
    assert shards.balance(ALICE.recipient) == ETHER - receipt.gas_used * PRICE
    assert (shards.balance(FAR), shards.slot(FAR, 0)) == (ETHER, 0)
    assert shards.nonce(ALICE.recipient) == 1


def test_a_senders_account_on_the_contracts_shard_is_not_used() -> None:
    shards = FourShards({FAR: WITNESS}, balances={(ALICE.recipient, 2): 77})
    call = sign(ALICE, 0, FAR)
    shards.run(call)
    assert shards.slot(FAR, 3) == ETHER - GAS * PRICE
    assert shards.balance(ALICE.recipient, 2) == 77
    account = shards.account(ALICE.recipient, 2)
    assert account is not None
    assert account.nonce == 0


def test_money_from_a_contract_to_its_caller_arrives_at_home() -> None:
    shards = FourShards({FAR: paying(ALICE.recipient, 1_000)})
    call = sign(ALICE, 0, FAR)
    _, receipt = shards.run(call).done(call)
    assert shards.balance(ALICE.recipient) == ETHER + 1_000 - receipt.gas_used * PRICE
    assert shards.account(ALICE.recipient, 2) is None


def test_calls_of_one_sender_happen_in_the_order_of_their_nonces() -> None:
    near, other = contract_at(0), contract_at(3)
    shards = FourShards({FAR: COUNTER, other: COUNTER, near: COUNTER})
    calls = [sign(ALICE, nonce, to) for nonce, to in enumerate((FAR, near, other, FAR, near))]
    settled = shards.run(*calls, random=Random(1))
    positions = {
        entry.raw: leg.position
        for block in map(settled.block, range(SHARD_COUNT))
        for entry, leg in zip(block.entries, block.legs.calls, strict=True)
    }
    assert [settled.done(call).receipt.status for call in calls] == [1] * 5
    assert [positions[call.raw] for call in calls] == sorted(set(positions.values()))
    assert [shards.slot(at, 0) for at in (FAR, near, other)] == [2, 2, 1]
    assert shards.nonce(ALICE.recipient) == 5


def test_an_unaffordable_call_is_invalid_and_its_successors_wait() -> None:
    shards = FourShards({FAR: COUNTER})
    poor = sign(ALICE, 0, FAR, value=ETHER)
    later = sign(ALICE, 1, FAR)
    settled = shards.run(poor, later)
    (invalid,) = settled.invalid
    assert invalid.transaction_hash == poor.hash
    assert invalid.reason.startswith("insufficient funds for gas * price + value")
    assert settled.places(later) == []
    assert shards.nonce(ALICE.recipient) == 0


def test_a_call_refused_by_the_contracts_shard_is_invalid() -> None:
    shards = FourShards({FAR: COUNTER})
    short = sign(ALICE, 0, FAR, gas_limit=20_999)
    settled = shards.run(short)
    (invalid,) = settled.invalid
    assert invalid.reason == "intrinsic gas too low: have 20999, want 21000"
    assert shards.balance(ALICE.recipient) == ETHER


def test_a_call_waits_if_the_block_has_no_gas_left() -> None:
    shards = FourShards({FAR: COUNTER})
    first = sign(EVE, 0, FAR)
    large = sign(ALICE, 0, FAR, gas_limit=30_000_000)
    settled = shards.run(first, large)
    assert settled.invalid == []
    assert settled.places(large) == []
    assert settled.done(first).receipt.status == 1


def test_no_ticket_starts_after_the_lanes_time_limit() -> None:
    shards = FourShards({FAR: COUNTER})
    settled = shards.run(sign(ALICE, 0, FAR), deadline_ms=0)
    assert settled.calls == []
    assert settled.invalid == []


# --- creations


def reference_of(shards: FourShards, contract: Recipient, shard_id: int) -> Account:
    """What a shard knows about a contract that lives elsewhere."""
    account = shards.account(contract, shard_id)
    assert account is not None
    assert (account.nonce, account.balance) == (1, 0)
    return account


def test_a_creation_takes_the_money_at_its_home_and_leaves_a_reference_there() -> None:
    nonce = nonce_for_home(ALICE.recipient, 3)
    contract = create_address(ALICE.recipient, nonce)
    shards = FourShards(balances={(contract, home_key(contract)): 500})
    before = [sign(ALICE, each, BOB.recipient, gas_limit=21_000) for each in range(nonce)]
    create = sign(ALICE, nonce, None, value=9, data=storing(42))
    settled = shards.run(*before, create)
    shard_id, receipt = settled.done(create)
    assert (shard_id, receipt.status, receipt.contract) == (0, 1, contract)
    assert (shards.slot(contract, 0, 0), shards.slot(contract, 1, 0)) == (42, 509)
    assert shards.balance(contract, 0) == 509
    reference = reference_of(shards, contract, 3)
    assert (reference.shard_key, reference.code_hash) == (home_key(ALICE.recipient), keccak(b"\0"))
    assert (settled.created(0), settled.created(3)) == ([contract], [])


def test_a_creation_with_another_shards_key_is_paid_for_at_home() -> None:
    nonce = nonce_for_home(ALICE.recipient, 0)
    contract = create_address(ALICE.recipient, nonce)
    shards = FourShards(balances={(contract, home_key(contract)): 500})
    before = [sign(ALICE, each, BOB.recipient, gas_limit=21_000) for each in range(nonce)]
    create = sign(ALICE, nonce, None, value=9, data=storing(42), **requesting(0x22))
    settled = shards.run(*before, shards.candidate(create, key=0x22))
    _, receipt = settled.done(create)
    assert settled.done(create).shard_id == 2
    assert shards.balance(contract, 2) == 509
    (leg,) = settled.write_sets
    assert {copy.recipient for copy in leg.returned} == {ALICE.recipient, contract}
    assert reference_of(shards, contract, 0).shard_key == 0x22
    spent = nonce * 21_000 + receipt.gas_used
    assert shards.balance(ALICE.recipient) == ETHER - 9 - spent * PRICE
    assert shards.nonce(ALICE.recipient) == nonce + 1


def test_a_contract_created_at_home_keeps_the_money_there() -> None:
    nonce = nonce_for_home(ALICE.recipient, 2)
    contract = create_address(ALICE.recipient, nonce)
    shards = FourShards(balances={(contract, home_key(contract)): 500})
    before = [sign(ALICE, each, BOB.recipient, gas_limit=21_000) for each in range(nonce)]
    create = sign(ALICE, nonce, None, data=storing(42), **requesting(0x22))
    shards.run(*before, shards.candidate(create, key=0x22))
    account = shards.account(contract, 2)
    assert account is not None
    assert (account.balance, account.shard_key) == (500, 0x22)


def test_a_contract_without_code_is_found_where_it_was_created() -> None:
    nonce = nonce_for_home(ALICE.recipient, 2)
    contract = create_address(ALICE.recipient, nonce)
    shards = FourShards(balances={(contract, 2): 100})
    creations = [sign(ALICE, each, None, value=7) for each in range(nonce + 1)]
    settled = shards.run(*creations)
    assert settled.done(creations[-1]).receipt.status == 1
    assert contract in settled.created(0)
    assert shards.balance(contract, 0) == 107
    paid = sign(DORA, 0, contract, value=5)
    assert shards.run(paid).done(paid).receipt.status == 1
    assert shards.balance(contract, 0) == 112


def test_a_failed_creation_leaves_the_money_at_home() -> None:
    nonce = nonce_for_home(ALICE.recipient, 3)
    contract = create_address(ALICE.recipient, nonce)
    shards = FourShards(balances={(contract, home_key(contract)): 500})
    before = [sign(ALICE, each, BOB.recipient, gas_limit=21_000) for each in range(nonce)]
    create = sign(ALICE, nonce, None, data=REFUSER)
    settled = shards.run(*before, create)
    assert settled.done(create).receipt.status == 0
    assert settled.write_sets == []
    assert (shards.balance(contract, 3), shards.code(contract, 3)) == (500, b"")


def test_a_contract_that_destroys_itself_at_once_frees_its_address() -> None:
    nonce = nonce_for_home(ALICE.recipient, 3)
    contract = create_address(ALICE.recipient, nonce)
    shards = FourShards(balances={(contract, home_key(contract)): 500})
    before = [sign(ALICE, each, BOB.recipient, gas_limit=21_000) for each in range(nonce)]
    create = sign(ALICE, nonce, None, data=SELF_DESTRUCTING)
    settled = shards.run(*before, create)
    _, receipt = settled.done(create)
    spent = (nonce * 21_000 + receipt.gas_used) * PRICE
    assert shards.balance(ALICE.recipient) == ETHER + 500 - spent
    assert shards.account(contract, 3) is None
    assert shards.account(contract, 0) is None


def deployment(home: int) -> tuple[Recipient, bytes]:
    """A contract whose home is shard `home`, and the deployer's input for it."""
    initcode = storing(7)
    salt = salt_for_home(initcode, home)
    return create2_address(DEPLOYER, salt, initcode), salt.to_bytes(32, "big") + initcode


@pytest.mark.parametrize("home", range(SHARD_COUNT))
def test_a_deployer_that_runs_everywhere_puts_a_contract_into_the_callers_shard(home: int) -> None:
    contract, data = deployment(home)
    shards = FourShards(deployer=CREATE2_DEPLOYER, balances={(contract, home_key(contract)): 300})
    deploy = sign(DORA, 0, DEPLOYER, data=data)
    settled = shards.run(deploy)
    assert settled.done(deploy).shard_id == 1
    assert [shards.slot(contract, slot, 1) for slot in (0, 1)] == [7, 300]
    assert shards.balance(contract, 1) == 300
    assert home == 1 or reference_of(shards, contract, home).shard_key == home_key(DORA.recipient)


@pytest.mark.parametrize("home", range(SHARD_COUNT))
def test_an_address_can_be_created_only_once_in_the_cluster(home: int) -> None:
    contract, data = deployment(home)
    shards = FourShards(deployer=CREATE2_DEPLOYER)
    for wallet, nonce in ((ALICE, 0), (DORA, 0), (ALICE, 1)):
        shards.run(sign(wallet, nonce, DEPLOYER, data=data))
        assert shards.nonce(wallet.recipient) == nonce + 1
    places = [shard for shard in range(SHARD_COUNT) if shards.slot(contract, 0, shard) == 7]
    assert places == [0]


@pytest.mark.parametrize("seed", range(8))
def test_only_one_of_two_racing_deployers_gets_the_address(seed: int) -> None:
    """Both tickets end (PArSEC's scenario 14). One creates the contract, and the other only pays for its gas."""
    contract, data = deployment(3)
    shards = FourShards(deployer=CREATE2_DEPLOYER, balances={(contract, home_key(contract)): 300})
    first, second = sign(ALICE, 0, DEPLOYER, data=data), sign(DORA, 0, DEPLOYER, data=data)
    settled = shards.run(first, second, random=Random(seed))
    assert [settled.done(each).receipt.status for each in (first, second)] == [1, 1]
    winners = [shard for shard in (0, 1) if shards.code(contract, shard)]
    assert len(winners) == 1
    assert [settled.created(shard) for shard in winners] == [[contract]]
    assert shards.balance(contract, winners[0]) == 300


def test_a_remote_contract_can_create_contracts_with_any_home() -> None:
    shards = FourShards({FAR: creating(storing(5), times=3)})
    contracts = [create_address(FAR, nonce) for nonce in (1, 2, 3)]
    away = [contract for contract in contracts if home_of(contract) != 2]
    assert away
    call = sign(ALICE, 0, FAR)
    settled = shards.run(call)
    assert settled.done(call).receipt.status == 1
    assert [shards.slot(FAR, slot) for slot in range(3)] == list(map(number_of, contracts))
    assert sorted(settled.created(2)) == sorted(contracts)
    for contract in away:
        assert reference_of(shards, contract, home_of(contract)).shard_key == home_key(FAR)


def test_a_call_that_turns_out_to_need_an_absent_home_waits() -> None:
    shards = FourShards({FAR: creating(storing(5), times=4)})
    assert {home_of(create_address(FAR, nonce)) for nonce in (1, 2, 3, 4)} == {1, 2, 3}
    call, after = sign(ALICE, 0, FAR), sign(ALICE, 1, contract_at(0))
    settled = shards.run(call, after, present=(0, 1, 2))
    assert settled.places(call) == settled.places(after) == []
    assert settled.invalid == []
    assert shards.nonce(ALICE.recipient) == 0
    settled = shards.run(call, after)
    assert settled.done(call).receipt.status == settled.done(after).receipt.status == 1


# --- conflicts


@pytest.mark.parametrize("seed", range(10))
def test_a_contract_can_pay_a_sender_whose_own_call_is_in_progress(seed: int) -> None:
    near = contract_at(0)
    shards = FourShards({near: paying(ALICE.recipient, 1_000), FAR: COUNTER})
    call = sign(ALICE, 0, FAR, value=1)
    pay = sign(DORA, 0, near)
    settled = shards.run(call, pay, random=Random(seed))
    used = settled.done(call).receipt.gas_used
    assert settled.done(pay).receipt.status == 1
    assert shards.balance(ALICE.recipient) == ETHER + 999 - used * PRICE
    assert (shards.slot(near, 0), shards.slot(FAR, 0)) == (1, 1)


@pytest.mark.parametrize("seed", range(10))
def test_all_calls_of_senders_that_pay_each_other_succeed(seed: int) -> None:
    at_dora, at_alice = contract_at(0), contract_at(1)
    shards = FourShards(
        {at_dora: paying(ALICE.recipient, 10), at_alice: paying(DORA.recipient, 100)}
    )
    calls = [sign(DORA, nonce, at_dora) for nonce in range(3)]
    calls += [sign(ALICE, nonce, at_alice) for nonce in range(3)]
    settled = shards.run(*calls, random=Random(seed))
    used = {each.hash: settled.done(each).receipt.gas_used for each in calls}
    dora = sum(used[each.hash] for each in calls[:3])
    alice = sum(used[each.hash] for each in calls[3:])
    assert shards.balance(ALICE.recipient) == ETHER + 30 - alice * PRICE
    assert shards.balance(DORA.recipient) == ETHER + 300 - dora * PRICE
