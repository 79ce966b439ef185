"""A call sees the accounts of all shards as if there were only one shard, wherever it runs."""

from random import Random
from typing import Any, Final

import pytest

from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import Address, Recipient, ShardKey, Slot, home_key
from quarkparsec.wire.queries import EstimateGas, ReadOnlyCall
from tests.runners.assembler import assemble, returning
from tests.runners.python_token import LOOK, MINT, order
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.shard.four_shards import PEOPLE, SHARD_COUNT, FourShards, sign
from tests.shard.programs import COUNTER, creating, storing
from tests.shard.token_shards import AT, TokenShards

SHARDS: Final = range(SHARD_COUNT)
EVERYBODY: Final = [Recipient(bytes([number]) * 20) for number in range(0x21, 0x31)]
NOBODY: Final = Recipient(b"\x99" * 20)
SLOT: Final = Slot(bytes(32))

LOOKS: Final = ("{who} BALANCE", "{who} EXTCODEHASH", "{who} EXTCODESIZE", "{slot} SLOAD")
ACTS: Final = (
    "32 0 32 0 {value} {who} {gas} CALL 0 MLOAD XOR",
    "32 0 32 0 {who} {gas} DELEGATECALL 0 MLOAD XOR",
    "32 0 32 0 {who} {gas} STATICCALL 0 MLOAD XOR",
    "{value} {slot} SSTORE SELFBALANCE",
    "0 0 {value} CREATE",
)


def random_program(random: Random) -> bytes:
    """Looks at accounts and calls them. Returns a word that depends on everything that it has seen."""
    seen = [
        random.choice(random.choice((LOOKS, ACTS))).format(
            who=hex(int.from_bytes(random.choice([*EVERYBODY, NOBODY]), "big")),
            slot=random.randrange(3),
            value=random.randrange(3),
            gas=random.choice((30_000, 200_000)),
        )
        for _ in range(6)
    ]
    return assemble(f"0 {' XOR '.join(seen)} XOR {returning(1)}")


def random_alloc(random: Random) -> dict[Recipient, dict[str, Any]]:
    """Users at home, some of whom delegate, and contracts under any keys."""
    alloc: dict[Recipient, dict[str, Any]] = {}
    for recipient in EVERYBODY:
        alloc[recipient] = {"balance": hex(random.randrange(1, 9))}
        kind = random.random()
        if kind < 0.2:
            delegate = random.choice(EVERYBODY)
            alloc[recipient]["code"] = "0x" + (DELEGATION_PREFIX + delegate).hex()
        elif kind < 0.8:
            alloc[recipient] |= {
                "nonce": "0x1",
                "code": "0x" + random_program(random).hex(),
                "storage": {hex(slot): hex(random.randrange(1, 99)) for slot in range(2)},
                "shard_key": hex(random.randrange(2**32)),
            }
    return alloc


@pytest.mark.slow
@pytest.mark.parametrize("contract_calls", ["any_key", "same_key"])
@pytest.mark.parametrize("seed", range(4))
def test_random_calls_give_the_same_answers_as_with_one_shard(
    seed: int, contract_calls: str
) -> None:
    random = Random(seed)
    alloc = random_alloc(random)
    one, four = (
        ClusterInMemory(genesis, first_stores(genesis))
        for genesis in (
            genesis_with(alloc, count, contract_calls=contract_calls) for count in (1, SHARD_COUNT)
        )
    )
    for to in EVERYBODY:
        call = message(random.choice(EVERYBODY), to, one.key_of(to), value=b"\x01")
        for kind in (ReadOnlyCall, EstimateGas):
            wanted = one.handle(0, call, kind)
            assert [four.handle(shard, call, kind) for shard in SHARDS] == [wanted] * SHARD_COUNT
    assert four.asked


def test_accounts_are_found_that_transactions_have_placed() -> None:
    """A contract lives beside its creator. The home of its address only has a reference to it."""
    creator, factory = PEOPLE[1][0], Recipient(b"\xfa" * 16 + bytes(4))
    shards = FourShards({factory: creating(storing(7))})
    for nonce in range(4):
        shards.run(sign(creator, nonce, None, data=storing(5)))
    shards.run(sign(creator, 4, factory))
    genesis = genesis_with({}, SHARD_COUNT)
    cluster = ClusterInMemory(genesis, shards.stores, shards.epoch)
    people = [wallet.recipient for group in PEOPLE for wallet in group]
    made = [contract for contract in shards.contracts if contract != factory]
    assert len(made) == 5
    assert len({home_key(contract) % SHARD_COUNT for contract in made}) > 1
    for recipient in (*people, *made, factory):
        key = shards.contracts.get(recipient, home_key(recipient))
        truth = shards.account(recipient, key % SHARD_COUNT)
        assert truth is not None
        for shard in SHARDS:
            state = cluster.state(shard)
            assert state.account(recipient) == truth
            if recipient in made:
                assert state.storage(recipient, SLOT) in (5, 7)
                assert state.code(truth.code_hash) == b"\x00"
    assert cluster.state(0).account(NOBODY) is None


def test_what_other_shards_have_is_asked_once_per_epoch() -> None:
    far = {EVERYBODY[0]: {"nonce": "0x1", "code": "0x" + COUNTER.hex(), "storage": {"0x0": "0x7"}}}
    genesis = genesis_with(far, SHARD_COUNT)
    cluster = ClusterInMemory(genesis, first_stores(genesis))
    elsewhere = (home_key(EVERYBODY[0]) + 1) % SHARD_COUNT
    for _ in range(3):
        state = cluster.state(elsewhere)
        account = state.account(EVERYBODY[0])
        assert account is not None
        assert state.code(account.code_hash) == COUNTER
        assert state.storage(EVERYBODY[0], SLOT) == 7
        assert cluster.asked == 2


def test_a_user_is_found_under_the_key_that_a_call_names_and_a_contract_wherever_it_lives() -> (
    None
):
    user, contract = EVERYBODY[:2]
    away, other = (ShardKey(home_key(user) + distance) for distance in (1, 2))
    genesis = genesis_with(
        {
            user: {"balance": "0x5", "nonce": "0x3", "shard_key": hex(away)},
            contract: {"nonce": "0x1", "balance": "0x7", "code": "0x00", "shard_key": hex(other)},
        },
        SHARD_COUNT,
    )
    cluster = ClusterInMemory(genesis, first_stores(genesis))

    def balance(recipient: Recipient, shard_id: int, *named: Address) -> int | None:
        account = cluster.state(shard_id, *named).account(recipient)
        return None if account is None else account.balance

    for shard in SHARDS:
        assert balance(user, shard) is None
        assert balance(user, shard, Address(user, away)) == 5
        assert balance(user, shard, Address(user, other)) is None
        assert balance(contract, shard) == 7
        assert balance(contract, shard, Address(contract, away)) == 7


def test_a_call_reads_rows_wherever_their_owners_live() -> None:
    token_shards = TokenShards()
    owners = PEOPLE[0][0], PEOPLE[2][0]
    for number, owner in enumerate(owners):
        token_shards.send(owner, MINT, owner, 5 + number)
    genesis = genesis_with({}, SHARD_COUNT)
    cluster = ClusterInMemory(genesis, token_shards.shards.stores, token_shards.shards.epoch)
    for shard in SHARDS:
        calls = [
            message(NOBODY, AT, home_key(AT), data=order(LOOK, who.recipient, 0)) for who in owners
        ]
        outputs = [cluster.handle(shard, call).output for call in calls]
        assert [int.from_bytes(output, "big") for output in outputs] == [5, 6]


def test_an_access_list_is_the_same_wherever_the_call_runs() -> None:
    near, far = EVERYBODY[:2]
    code = assemble(f"0 0 0 0 0 0x{far.hex()} 100000 CALL POP 5 SLOAD STOP")
    contracts = {
        near: {"nonce": "0x1", "code": "0x" + code.hex()},
        far: {"nonce": "0x1", "code": "0x" + COUNTER.hex()},
    }
    genesis = genesis_with(contracts, SHARD_COUNT)
    cluster = ClusterInMemory(genesis, first_stores(genesis))
    found = [
        cluster.list_accesses(shard, message(NOBODY, near, home_key(near))) for shard in SHARDS
    ]
    assert found == [found[0]] * SHARD_COUNT
    assert {recipient for recipient, _ in found[0].access_list} == {near, far}
