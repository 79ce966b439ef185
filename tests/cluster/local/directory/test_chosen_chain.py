"""A chain that begins with another node's file goes on from there, and that file opens it again."""

import json

import pytest

from cluster.configuration.genesis_file import import_file, load_genesis, save_genesis
from cluster.local.directory.chosen_chain import continue_chain, for_development
from cluster.testing import start_chain
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.progress import untracked
from tests.chain.genesis_text import BESU, CONTRACT, OPERATOR
from tests.jsonrpc.methods.development.asking import balance, height, send, time_of

CHECKPOINT = "0x5f544310600b57435f55005b5f5ffd"
"""Stores the block number, and reverts if that is below the stored one."""
FUTURE = 4_000_000_000
QUORUM = BESU | {"config": {"chainId": 10, "maxCodeSizeConfig": [{"block": 0, "size": 64}]}}


def dump(number, timestamp=100, **accounts):
    """A dump of this node, with a contract that has stored the dump's block."""
    accounts[CONTRACT] = {"code": CHECKPOINT, "storage": {"0x0": hex(number)}}
    return {
        "block": None,
        "accounts": accounts,
        "head": {"number": number, "timestamp": timestamp},
    }


def saved(tmp_path, file):
    (tmp_path / "file.json").write_text(json.dumps(file))
    return tmp_path / "file.json"


@pytest.mark.parametrize("number", [3, 20_000_000])
def test_a_development_chain_goes_on_from_the_block_and_the_time_of_a_dump(tmp_path, number):
    with start_chain(shards=1, genesis=saved(tmp_path, dump(number, FUTURE))) as chain:
        for _ in range(2):
            assert height(chain) == number
            assert send(chain, to=CONTRACT, gas="0x20000")["status"] == "0x1"
            assert time_of(chain) > FUTURE
            chain.request("hardhat_reset")


@pytest.mark.parametrize("is_bare", [False, True], ids=["anvil", "forge"])
def test_development_accounts_have_ether_unless_a_dump_says_otherwise(tmp_path, is_bare):
    file = dump(0, **{OPERATOR: {"balance": 7}})
    path = saved(tmp_path, file["accounts"] if is_bare else file)
    with start_chain(shards=1, genesis=path) as chain:
        balances = [balance(chain, each) for each in chain.request("eth_accounts")]
    assert balances == [7, *[10**22] * 9]
    assert parse_genesis(import_file(path).text).supply == 7


@pytest.mark.parametrize(
    ("file", "dev", "old_hash"),
    [
        (dump(502), False, "4c09da46b7093c29"),
        (dump(502), True, "66451661fd745086"),
        (QUORUM, False, "da7308b7e1e5f266"),
    ],
    ids=["a dump", "a dump with --dev", "GoQuorum"],
)
def test_a_file_opens_the_chain_that_release_0_3_0_has_made_of_it(tmp_path, file, dev, old_hash):
    path, stored = saved(tmp_path, file), tmp_path / "genesis.json"
    text = import_file(path, as_before_0_4=True).text
    text = for_development(text, 1_000) if dev else text
    save_genesis(stored, text, parse_genesis(text))
    continue_chain(stored, load_genesis(stored), path, None, untracked)
    held = load_genesis(stored)
    assert (held.hash.hex()[:16], held.start_block) == (old_hash, 0)
    with pytest.raises(InvalidInput, match="holds another chain"):
        continue_chain(stored, held, saved(tmp_path, dump(503)), None, untracked)


@pytest.mark.parametrize("as_before_0_7", [False, True])
def test_the_file_of_a_subnet_opens_the_chain_that_any_release_made_of_it(tmp_path, as_before_0_7):
    lists = {"txAllowListConfig": {"adminAddresses": [OPERATOR]}, "feeConfig": {"minBaseFee": 7}}
    path = saved(tmp_path, QUORUM | {"config": QUORUM["config"] | lists})
    text = import_file(path, as_before_0_7=as_before_0_7).text
    held = parse_genesis(text)
    save_genesis(tmp_path / "genesis.json", text, held)
    assert held.min_base_fee == (0 if as_before_0_7 else 7)
    changed, notes = continue_chain(tmp_path / "genesis.json", held, path, None, untracked)
    assert changed is None
    assert ["its min_base_fee is 0, not 7" in each for each in notes] == [True] * as_before_0_7


def after_an_edit(tmp_path, before, after):
    def file(config):
        return saved(tmp_path, QUORUM | {"config": {"chainId": 10} | config})

    text, stored = import_file(file(before)).text, tmp_path / "genesis.json"
    save_genesis(stored, text, held := parse_genesis(text))
    return continue_chain(stored, held, file(after), None, untracked)


@pytest.mark.parametrize(
    ("before", "after", "words"),
    [
        ({}, {"txAllowListConfig": {"blockTimestamp": 0, "adminAddresses": [OPERATOR]}}, "sender"),
        ({"maxCodeSize": 64}, {"maxCodeSize": 32}, "its code_size_limit is 65536, not 32768"),
    ],
)
def test_an_edit_that_older_releases_overlooked_is_named_as_without_effect(
    tmp_path, before, after, words
):
    _, (note,) = after_an_edit(tmp_path, before, after)
    assert "keeps its own rules" in note
    assert words in note


def test_an_edited_fee_is_refused_for_what_differs(tmp_path):
    with pytest.raises(InvalidInput, match="its min_base_fee is 7, not 9"):
        after_an_edit(tmp_path, *({"feeConfig": {"minBaseFee": each}} for each in (7, 9)))
