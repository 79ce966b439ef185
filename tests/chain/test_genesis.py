"""Reading a genesis file: its fields, the errors in them, and the hash."""

import json
from typing import Any

import pytest

from quarkparsec.chain.genesis import Genesis, parse_genesis
from quarkparsec.errors import InvalidInput
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Recipient, ShardId, ShardKey, Slot, home_key
from tests.chain.genesis_text import (
    CONTRACT,
    PLACED,
    STATELESS,
    USER,
    WELL_KNOWN,
    fields,
    text,
)

KNOWN: dict[str, dict[str, Any]] = fields()["well_known"]


def recipient(spelled: str) -> Recipient:
    return Recipient(bytes.fromhex(spelled[2:]))


def parse(**changes: Any) -> Genesis:
    return parse_genesis(text(**changes))


def test_a_file_says_what_a_chain_begins_with() -> None:
    genesis = parse()
    assert (genesis.chain_id, genesis.fork, genesis.shard_count) == (20803, "prague", 4)
    assert (genesis.gas_limit, genesis.base_fee) == (30_000_000, 10**9)
    assert genesis.supply == 101
    assert (genesis.contract_calls, genesis.contract_key) == ("any_key", "home")
    contract = genesis.alloc.entries[recipient(CONTRACT)]
    assert (contract.nonce, contract.balance, contract.code) == (1, 0, b"\x00")
    assert contract.storage == {Slot((1).to_bytes(32, "big")): 2}


def holders(genesis: Genesis, spelled: str) -> dict[int, GenesisEntry]:
    """The entries of an account, by shard."""
    found = {shard: genesis.accounts(ShardId(shard)) for shard in range(genesis.shard_count)}
    who = recipient(spelled)
    return {shard: accounts[who] for shard, accounts in found.items() if who in accounts}


def test_an_account_is_in_the_shard_of_its_key() -> None:
    genesis = parse()
    shards = {spelled: list(holders(genesis, spelled)) for spelled in (USER, CONTRACT, PLACED)}
    assert shards == {USER: [1], CONTRACT: [2], PLACED: [2]}
    assert holders(genesis, PLACED)[2].shard_key == 6


@pytest.mark.parametrize("spelled", [WELL_KNOWN, STATELESS])
def test_a_well_known_contract_lives_at_home_and_every_shard_has_a_reference(spelled: str) -> None:
    genesis = parse()
    home = home_key(recipient(spelled))
    code = genesis.well_known[recipient(spelled)].code
    entry = GenesisEntry(home, 1, 0, code, {})
    assert holders(genesis, spelled) == dict.fromkeys(range(4), entry)
    assert genesis.key_of_contract(recipient(spelled)) == home


def test_a_well_known_contract_without_storage_can_run_everywhere() -> None:
    assert parse().everywhere == {recipient(STATELESS)}


def test_only_the_shard_of_a_well_known_contract_has_its_nonce() -> None:
    contract = {"name": "EntryPoint", "code": "0x5b", "nonce": "0x2"}
    nonces = [
        each.nonce
        for each in holders(parse(well_known={CONTRACT: contract}, alloc={}), CONTRACT).values()
    ]
    assert nonces == [1, 1, 2, 1]


def test_the_home_of_a_contract_that_lives_elsewhere_has_a_reference() -> None:
    contract = {"balance": "0x7", "nonce": "0x3", "code": "0x00", "storage": {"0x1": "0x2"}}
    genesis = parse(alloc={CONTRACT: contract | {"shard_key": "0x5"}})
    assert holders(genesis, CONTRACT) == {
        1: genesis.alloc.entries[recipient(CONTRACT)],
        2: GenesisEntry(ShardKey(5), 1, 0, b"\x00", {}),
    }
    assert genesis.key_of_contract(recipient(CONTRACT)) == 5


def test_users_have_no_key_of_a_contract() -> None:
    assert parse().key_of_contract(recipient(USER)) is None


@pytest.mark.parametrize("name", fields())
def test_a_missing_field_is_named(name: str) -> None:
    given = fields()
    del given[name]
    with pytest.raises(InvalidInput, match=name):
        parse_genesis(json.dumps(given).encode())


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"chain_ids": 1}, "chain_ids"),
        ({"chain_id": "twenty"}, "chain_id"),
        ({"chain_id": 0}, "chain_id"),
        ({"chain_id": -1}, "chain_id"),
        ({"chain_id": 2**52 - 19}, "chain_id"),
        ({"gaslimit": 1}, "gaslimit: unknown field; did you mean gas_limit"),
        ({"code_size_limit": 2**17}, "code_size_limit must be between"),
        ({"senders": ["0x11"]}, "senders: expected an address"),
        ({"deployers": USER}, "deployers: expected a list"),
        ({"senders": [f"{each:040x}" for each in range(1_001)]}, "at most 1000 accounts"),
        ({"fork": "london"}, "fork: expected one of cancun, prague, osaka"),
        ({"shard_count": 0}, "shard_count"),
        ({"shard_count": 3}, "shard_count"),
        ({"shard_count": True}, "shard_count"),
        ({"timestamp": 5.5}, "timestamp"),
        ({"timestamp": "0x10000000000000000"}, "timestamp"),
        ({"gas_limit": "0x5207"}, "gas_limit"),
        ({"transaction_gas_limit": "0x5207"}, "transaction_gas_limit"),
        ({"transaction_gas_limit": "0x1c9c381"}, "transaction_gas_limit"),
        ({"gas_limit": "0x5f5e101"}, "gas_limit must be at most 100000000"),
        ({"fork": "osaka", "gas_limit": "0x4000001"}, "EIP-7934"),
        ({"fork": "osaka", "transaction_gas_limit": "0x1000001"}, "EIP-7825"),
        ({"gas_limit": "30 000 000"}, "gas_limit"),
        ({"base_fee": "1e9"}, "base_fee"),
        ({"coinbase": "0x11"}, "coinbase"),
        ({"min_epoch_ms": -1}, "min_epoch_ms"),
        ({"heartbeat_ms": -1}, "heartbeat_ms"),
        ({"history_ms": 0}, "history_ms"),
        ({"archive": 1}, "archive"),
        ({"contract_key": "mine"}, "contract_key"),
        ({"contract_calls": "no_key"}, "contract_calls"),
        ({"shuffle": "yes"}, "shuffle"),
        ({"extra_data": "0x" + "00" * 33}, "extra_data"),
        ({"alloc": {"0x11": {"balance": "0x1"}}}, "alloc.0x11"),
        (
            {"alloc": {USER: {"balanse": 1}}},
            f"alloc.{USER}.balanse: unknown field; did you mean balance",
        ),
        ({"alloc": {USER: {"balance": "-1"}}}, f"alloc.{USER}.balance"),
        ({"alloc": {USER: {"nonce": "0x10000000000000000"}}}, f"alloc.{USER}.nonce"),
        ({"alloc": {USER: {"code": "0x0"}}}, f"alloc.{USER}.code"),
        ({"alloc": {USER: {"balance": "0x1", "shard_key": "0x100000000"}}}, f"{USER}.shard_key"),
        ({"alloc": {USER: {"code": "0x00", "storage": {"x": "0x1"}}}}, f"{USER}.storage.x"),
        ({"alloc": {USER: {"code": "0x00", "storage": {"0x1": "1" * 65}}}}, f"{USER}.storage.0x1"),
        (
            {"alloc": {USER: {"code": "0x00", "storage": {"0x1": "0x1", "0x01": "0x2"}}}},
            f"alloc.{USER}.storage.0x01: this slot appears twice",
        ),
        (
            {"alloc": {"0x" + "aa" * 20: {"nonce": "0x1"}, "0x" + "AA" * 20: {"nonce": "0x1"}}},
            "appears twice",
        ),
        (
            {"alloc": {USER: {"balance": hex(2**256 - 1)}, PLACED: {"balance": "0x1"}}},
            "alloc holds more",
        ),
        ({"alloc": {WELL_KNOWN: {"balance": "0x1"}}}, "a predeploy must not be in alloc"),
        ({"well_known": {WELL_KNOWN: {"code": "0x00"}}}, "name"),
        ({"well_known": {WELL_KNOWN: {"name": "x", "code": "0x0"}}}, f"{WELL_KNOWN}.code"),
        (
            {"well_known": {WELL_KNOWN: {"name": "x", "code": "0x00", "nonce": "one"}}},
            f"well_known.{WELL_KNOWN}.nonce",
        ),
        (
            {"well_known": {WELL_KNOWN: {"name": "x", "code": "0x00", "has_storage": "no"}}},
            "has_storage",
        ),
        (
            {"well_known": {WELL_KNOWN: {"name": "x", "code": "0x00", "shard_key": "0x1"}}},
            "shard_key",
        ),
        ({"well_known": {"0x44": {"name": "x", "code": "0x00"}}}, "well_known.0x44"),
    ],
    ids=lambda value: value[:60] if isinstance(value, str) else None,
)
def test_a_wrong_field_is_named(changes: dict[str, Any], reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        parse(**changes)


def test_a_name_that_is_there_twice_is_refused() -> None:
    once = text()
    twice = [
        once.replace(b'"fork"', b'"chain_id": 20803, "fork"'),
        once.replace(b'"alloc": {', b'"alloc": {"%s": {"balance": "0x1"}, ' % USER.encode()),
        once.replace(b'{"balance": "0x64"}', b'{"balance": "0x65", "balance": "0x64"}'),
    ]
    for repeated in twice:
        assert repeated != once
        with pytest.raises(InvalidInput, match="appears twice"):
            parse_genesis(repeated)


@pytest.mark.parametrize(
    "broken", [b"", b"{", b"[]", b"null", b"\xff", b"[" * 100_000, b'{"chain_id": NaN}']
)
def test_what_is_no_genesis_file_is_refused(broken: bytes) -> None:
    with pytest.raises(InvalidInput):
        parse_genesis(broken)


@pytest.mark.parametrize(
    "changes",
    [
        {"chain_id": 20804},
        {"fork": "cancun"},
        {"shard_count": 8},
        {"timestamp": "0x1"},
        {"gas_limit": "0x1c9c381"},
        {"transaction_gas_limit": "0x1000001"},
        {"base_fee": "0x1"},
        {"coinbase": USER},
        {"contract_key": "common"},
        {"shuffle": "seeded"},
        {"extra_data": "0x00"},
        {"alloc": {}},
        {"alloc": {USER: {"balance": "0x65"}}},
        {"alloc": {USER: {"balance": "0x64", "nonce": "0x1"}}},
        {"alloc": {USER: {"balance": "0x64", "code": "0x00"}}},
        {"alloc": {USER: {"balance": "0x64", "storage": {"0x1": "0x1"}}}},
        {"alloc": {USER: {"balance": "0x64", "storage": {"0x1": "0x2"}}}},
        {"alloc": {USER: {"balance": "0x64", "shard_key": "0x1"}}},
        {"contract_calls": "same_key"},
        {"well_known": {}},
        {"well_known": KNOWN | {WELL_KNOWN: KNOWN[WELL_KNOWN] | {"nonce": "0x2"}}},
        {"well_known": KNOWN | {WELL_KNOWN: KNOWN[WELL_KNOWN] | {"code": "0x5c"}}},
        {"well_known": KNOWN | {WELL_KNOWN: KNOWN[WELL_KNOWN] | {"has_storage": False}}},
    ],
    ids=str,
)
def test_the_hash_covers_what_two_nodes_must_agree_on(changes: dict[str, Any]) -> None:
    assert parse(**changes).hash != parse().hash


@pytest.mark.parametrize(
    "changes",
    [
        {"min_epoch_ms": 51},
        {"heartbeat_ms": 1},
        {"history_ms": 1},
        {"archive": True},
        {"well_known": KNOWN | {WELL_KNOWN: KNOWN[WELL_KNOWN] | {"name": "other"}}},
    ],
    ids=str,
)
def test_the_hash_leaves_operation_alone(changes: dict[str, Any]) -> None:
    assert parse(**changes).hash == parse().hash


def test_the_hash_does_not_depend_on_spelling() -> None:
    given = fields()
    shuffled = dict(reversed(given.items()))
    shuffled["alloc"] = {
        spelled.upper().replace("0X", "0x"): account
        for spelled, account in reversed(given["alloc"].items())
    }
    assert parse_genesis(json.dumps(shuffled, indent=4).encode()).hash == parse().hash


@pytest.mark.parametrize(
    ("history_ms", "min_epoch_ms", "epochs"), [(1_000, 50, 20), (1, 50, 1), (51, 50, 2), (7, 0, 7)]
)
def test_the_history_has_as_many_epochs_as_fit_into_its_time(
    history_ms: int, min_epoch_ms: int, epochs: int
) -> None:
    assert parse(history_ms=history_ms, min_epoch_ms=min_epoch_ms).history == epochs
