"""A development chain answers random requests as hardhat's node does, and exchanges its state with anvil.

The blocks that it makes meanwhile must pass the audit.
QUARKPARSEC_HARDHAT_SEEDS runs that many seeds instead of 6.
"""

import time
from contextlib import closing
from functools import cache

import pytest
from msgspec.structs import replace

from cluster.testing import start_chain
from quarkparsec.development import pools
from quarkparsec.development.chain import DevChain
from quarkparsec.development.sequencer import Sequencer
from tests.development.audited import audited_chain
from tests.patience import wait_for
from tests.plants import SEEDS as SCRIPT_SEEDS
from tests.plants import Symptom, expect
from tests.runners.assembler import deploying
from tests.settings import amount
from tests.system.clients.differential.nodes import Node, anvil_node, hardhat_node
from tests.system.clients.differential.steps import GWEI, PROGRAMS, record, replay
from tests.system.clients.differential.views import SIGNERS, state_view
from tests.system.clients.toolbox import node_needed

pytestmark = [pytest.mark.processes, node_needed]

SEEDS = amount("HARDHAT_SEEDS", 6)
LENGTH = 80
SENDERS = list(SIGNERS)[:2]


def random_steps(script):
    for _ in range(LENGTH):
        script.go_on()


@pytest.fixture(scope="module")
def steps_of(toolbox):
    with hardhat_node(toolbox) as url:

        @cache
        def steps(seed, act=random_steps):
            with closing(Node(url)) as hardhat:
                return record(hardhat, seed, act)

        yield steps


@pytest.fixture(scope="module")
def chains():
    with audited_chain(1) as one, audited_chain(4) as four:
        yield {1: one, 4: four}


def compare(steps, chain):
    with chain.isolated(), closing(Node(chain.url)) as node:
        replay(steps, node)
        assert chain.findings() == []


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_requests_get_the_answers_of_hardhats_node(steps_of, chains, seed, shards):
    compare(steps_of(seed), chains[shards])


def test_the_same_requests_give_the_same_blocks(steps_of, monkeypatch):
    steps, heads = steps_of(0), []
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000.0)
    monkeypatch.setattr(time, "time_ns", lambda: 1_800_000_000 * 10**9)
    for is_used in (False, True):
        with start_chain(shards=4) as chain, closing(Node(chain.url)) as node:
            if is_used:  # nothing may be left of reverted blocks
                with chain.isolated(), closing(Node(chain.url)) as earlier:
                    replay(steps, earlier)
            replay(steps, node)
            heads.append(node.get("eth_getBlockByNumber", "latest", False))
    assert heads[0] == heads[1]


def latest_arrival_first(monkeypatch):
    monkeypatch.setattr(pools, "_arrival", lambda item: -item.arrived_ms)


def tips_ignored(monkeypatch):
    price = pools.effective_gas_price
    monkeypatch.setattr(
        pools, "effective_gas_price", lambda each, base_fee: min(price(each, base_fee), base_fee)
    )


def snapshot_without_the_pool(monkeypatch):
    monkeypatch.setattr(DevChain, "waiting", lambda _: ())


def other_shards_keep_their_words(monkeypatch):
    give_back = Sequencer._apply_write_sets

    def without_words(self, lender, returned):
        give_back(self, lender, [replace(each, slots=()) for each in returned])

    monkeypatch.setattr(Sequencer, "_apply_write_sets", without_words)


def two_wait_for_a_block(script, later_tip=GWEI):
    script.ask("evm_setAutomine", False)
    for sender, tip in zip(SENDERS, (GWEI, later_tip), strict=True):
        script.send(sender, sender, tip)
    script.ask("evm_mine")


def the_later_one_pays_more(script):
    two_wait_for_a_block(script, 2 * GWEI)


def one_waits_at_a_snapshot(script):
    script.ask("evm_setAutomine", False)
    script.send(*SENDERS)
    script.snapshot_and_revert()


def a_relay_calls_a_counter_in_another_shard(script):
    relay, counter = ("0x" + "dd" * 19 + f"{home:02x}" for home in (0, 1))
    script.ask("hardhat_setCode", relay, PROGRAMS["relay"])
    script.ask("hardhat_setCode", counter, PROGRAMS["counter"])
    for _ in range(2):
        script.send(SENDERS[0], relay, data="0x" + counter[2:].zfill(64))


ORDER = Symptom(r"^news/blocks/0/transactions")
PLANTS = {
    latest_arrival_first: (two_wait_for_a_block, ORDER),
    tips_ignored: (the_later_one_pays_more, ORDER),
    snapshot_without_the_pool: (one_waits_at_a_snapshot, Symptom(r"^news/pool: .* we have \[\]")),
    other_shards_keep_their_words: (
        a_relay_calls_a_counter_in_another_shard,
        Symptom(r"^news/blocks/0/gasUsed"),
    ),
}


@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.__name__)
def test_a_planted_bug_is_found(steps_of, chains, monkeypatch, plant):
    script, symptom = PLANTS[plant]
    for seed in SCRIPT_SEEDS:
        compare(steps_of(seed, script), chains[4])
    plant(monkeypatch)
    for seed in SCRIPT_SEEDS:
        expect(symptom, lambda each: compare(steps_of(each, script), chains[4]), [seed])


@pytest.mark.parametrize("is_from_anvil", [True, False], ids=["from anvil", "to anvil"])
def test_a_dump_moves_the_state(toolbox, chains, is_from_anvil):
    with (
        anvil_node(toolbox) as url,
        chains[4].isolated(),
        closing(Node(url)) as anvil,
        closing(Node(chains[4].url)) as ours,
    ):
        source, target = (anvil, ours) if is_from_anvil else (ours, anvil)
        code = "0x" + deploying(bytes.fromhex(PROGRAMS["counter"][2:])).hex()
        counters = [
            mined(source, {"from": each, "data": code})["contractAddress"] for each in SIGNERS
        ]
        for sender, counter in zip(SIGNERS, reversed(counters), strict=True):
            mined(source, {"from": sender, "to": counter, "value": "0x5"})

        assert target.get("anvil_loadState", source.get("anvil_dumpState")) is True

        everybody = [*SIGNERS, *counters]
        assert state_view(target, everybody, "latest") == state_view(source, everybody, "latest")
        assert target.get("eth_blockNumber") == ("0xc" if is_from_anvil else "0x0")
        receipt = mined(target, {"from": next(iter(SIGNERS)), "to": counters[0]})
        assert int(receipt["logs"][0]["data"], 16) == 2


def mined(node, transaction):
    sent = node.get("eth_sendTransaction", transaction)
    return wait_for(lambda: node.get("eth_getTransactionReceipt", sent), "no receipt", 0.005)
