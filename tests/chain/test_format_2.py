"""Genesis files and cluster.json of format 2 load."""

import json

import pytest

from cluster.configuration.cluster_file import load_config
from quarkparsec.chain.genesis import for_new_chain, parse_genesis
from quarkparsec.chain.genesis.format_2 import current_genesis
from quarkparsec.errors import InvalidInput
from tests.releases.stored import ENTRY_POINT, PERMIT2, unpack


@pytest.fixture
def old(tmp_path):
    return unpack("505ee70", tmp_path)


def changed(path, **fields):
    return json.dumps(json.loads(path.read_text()) | fields).encode()


def test_an_old_genesis_file_always_gives_the_same_chain(old):
    genesis = parse_genesis((old / "genesis.json").read_bytes())
    assert genesis.hash.hex() == "c84f3b7893ba7a7371d3cc42ad0746b59232826ee1f0a02c3a984b1273f85ca4"
    assert (genesis.history, genesis.contract_calls) == (1_024, "any_key")
    assert genesis.transaction_gas_limit == genesis.gas_limit == 30_000_000
    with_storage = genesis.well_known.keys() - genesis.everywhere
    assert {f"0x{each.hex()}" for each in with_storage} == {ENTRY_POINT, PERMIT2}


@pytest.mark.parametrize(
    ("written", "gas_limit", "hash_in_0_9"),
    [
        (8_000_000, 8_000_000, "2d59bf7e3dc4da8c"),
        (60_000_000, 60_000_000, "226c3076f400fc25"),
        (500_000_000, 100_000_000, "7ef94e2552456a51"),
    ],
)
def test_an_old_file_with_any_gas_limit_keeps_its_hash(old, written, gas_limit, hash_in_0_9):
    genesis = parse_genesis(changed(old / "genesis.json", gas_limit=hex(written)))
    assert genesis.transaction_gas_limit == genesis.gas_limit == gas_limit
    assert genesis.hash.hex()[:16] == hash_in_0_9


def test_a_file_of_today_is_not_touched(old):
    text = current_genesis((old / "genesis.json").read_bytes())
    assert current_genesis(text) is text
    assert for_new_chain(text) is text


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"history": "long"}, "history"),
        ({"gas_limit": "many"}, "gas_limit"),
        ({"shufle": "none"}, "shufle"),
        ({"universal": {PERMIT2: {"name": "", "code": "0xzz"}}}, rf"{PERMIT2}\.code"),
    ],
)
def test_a_mistake_in_an_old_genesis_file_is_named(old, fields, words):
    with pytest.raises(InvalidInput, match=words):
        parse_genesis(changed(old / "genesis.json", **fields))


def test_the_rules_of_a_migrated_chain_cannot_be_edited(tmp_path):
    path = unpack("505ee70-migrated", tmp_path) / "genesis.json"
    assert parse_genesis(changed(path, archive=True)).first_block > 0
    with pytest.raises(InvalidInput, match="this chain began: its chain id, fork"):
        parse_genesis(changed(path, fork="cancun"))
    assert parse_genesis(for_new_chain(changed(path, fork="cancun"))).first_block == 0


def test_an_old_cluster_file_loads(old):
    path = old / "cluster.json"
    config = load_config(path)
    assert [(each.name, each.port) for each in config.masters] == [("master-0", 29400)]
    assert (config.masters_gateway.port, config.masters_gateway.admin.port) == (19400, 19401)
    assert not config.masters_gateway.own_process
    path.write_bytes(changed(path, gateway_in_master=False))
    assert [each.port for each in load_config(path).gateways if each.own_process] == [19400]
    path.write_bytes(changed(path, gatway={}))
    with pytest.raises(InvalidInput, match="unknown field `gatway`"):
        load_config(path)
