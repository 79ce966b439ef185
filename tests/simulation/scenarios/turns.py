"""Scenarios of transactions that need a turn."""

from quarkparsec.wire.epoch import Open
from tests.simulation.contracts import words
from tests.simulation.scenarios.scene import SlowScene, scenario
from tests.simulation.scenery import GAS_LIMIT, ledger_of
from tests.simulation.walks import table_of, walker_of

PAYMENTS = 5
"""The payments of one block use more than a tenth of a block's gas."""


def _beside_a_light_load(scene, transaction):
    """Shard 1 has payments for every block, until one has the transaction. That must take a turn."""
    while transaction.hash not in scene.checker.acknowledged:
        *_, last = [scene.pay(scene.user(1), scene.user(1, 1)) for _ in range(PAYMENTS)]
        scene.until_receipt(last)
    scene.until_seen(Open, has_turn=True)


@scenario(shards=2, stage=SlowScene, spreads=True, has_tables=True)
def a_walk_finds_one_word_after_the_other(scene):
    data = words(20, 0, 1, table_of(1))
    _beside_a_light_load(scene, scene.send(scene.user(0), walker_of(0), 0, data, 400_000))


@scenario(shards=2, stage=SlowScene, spreads=True, has_tables=True)
def a_call_asks_for_most_of_a_blocks_gas(scene):
    _beside_a_light_load(scene, scene.send(scene.user(0), ledger_of(1), gas=GAS_LIMIT * 9 // 10))
