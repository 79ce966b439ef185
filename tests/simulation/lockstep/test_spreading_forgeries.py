"""A producer lies about one slot, or one field of the progress, and makes all else fit. Each lie ends in evidence."""

from collections import Counter
from functools import cache
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from quarkparsec.chain.live_spreading import LAST_SLOT, Stage
from quarkparsec.root import orders, schedule
from quarkparsec.root.live_spreading import Spreader
from quarkparsec.shard.lanes.live_spreading import SpreadingRun
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.state.journal import Journal
from quarkparsec.wire.borrowing import RowCredit
from tests.simulation.lockstep.scenes import Clients, user
from tests.simulation.lockstep.spreading import (
    HOLDERS,
    Producer,
    follower_of,
    genesis_with_token,
    take,
)
from tests.simulation.lockstep.verdicts import ForgeryChecker

pytestmark = pytest.mark.slow

STEPS = {
    "the first slots": (3, 0, 1),
    "a pause": (0, 1, 3),
    "the outbox and the last slots": (20, 2, 15),
    "the switch": (1, 4, 5),
    "clearing": (3, 5, 6),
}
"""The blocks of an honest chain: each with its quota, and with the holders of which one pays the other."""


def _scene(producer, quota, calls):
    return SimpleNamespace(
        genesis=producer.genesis,
        producer_disks={name: disk.snapshot() for name, disk in producer.disks.items()},
        disks=follower_of(producer).disks,
        parent=producer.chain.head(),
        quota=quota,
        candidates=calls,
    )


def produce(scene):
    """Return the producer after the block of a scene."""
    producer = Producer(scene.genesis, scene.producer_disks)
    producer.spread()
    producer.step(scene.quota, scene.candidates)
    return producer


@cache
def scenes():
    producer, clients, made = Producer(genesis_with_token(4)), Clients(), {}
    for name, (quota, payer, payee) in STEPS.items():
        made[name] = _scene(
            producer, quota, [take(clients, user(3), HOLDERS[payer], HOLDERS[payee])]
        )
        producer = produce(made[name])
    return made


def reason_against(scene, lie):
    """Return the fault that the evidence against a lying producer shows to a third node."""
    with lie, patch.object(SpreadingRun, "_check_all_is_sent"):  # a liar drops its own checks
        scene.block = produce(scene).block(scene.parent.number + 1)
    checker = ForgeryChecker(scene)
    assert checker.verdict(scene.block) == "evidence"
    return checker.fault_of(scene.block)


def _moved(key, distance):
    return key[:19] + bytes([(key[19] + distance) % 256]) + key[20:]


SLOT_LIES = {
    "lost": lambda *_: [],
    "altered": lambda key, word: [(key, word + 1)],
    "doubled": lambda key, word: [(key, word), (key, word)],
    "in two parts": lambda key, word: [(key, word), (_moved(key, 4), word)],
    "in the wrong part": lambda key, word: [(_moved(key, 4), word)],
    "under another name": lambda key, word: [(key[:-1] + bytes([key[-1] ^ 1]), word)],
}
"""What stands in the place of a word. The wrong parts are in the right shard, so only a check can tell."""


def _by_the_source(victim, spoil):
    honest = SpreadingRun.row_credits.fget

    def row_credits(run):
        amounts = Counter(honest(run))
        for key, word in spoil(victim, amounts.pop(victim)) if victim in amounts else ():
            amounts[key] += word
        return amounts

    return patch.object(SpreadingRun, "row_credits", property(row_credits))


def _by_the_destination(victim, spoil):
    honest = TransferLane._sort_row_credits

    def sort(lane):
        honest(lane)
        for sent in lane._row_credits.values():
            for index in [index for index, credit in enumerate(sent) if credit.need.key == victim]:
                sent[index : index + 1] = [
                    RowCredit.of(*forged) for forged in spoil(victim, sent[index].amount)
                ]

    return patch.object(TransferLane, "_sort_row_credits", sort)


@pytest.mark.parametrize("lie", SLOT_LIES)
@pytest.mark.parametrize("name", [*STEPS][:-1])
def test_a_lie_about_any_slot_ends_in_evidence(name, lie):
    scene, victims = scenes()[name], set()
    honest = SpreadingRun.row_credits.fget
    noting = property(lambda run: victims.update(+honest(run), -honest(run)) or honest(run))
    with patch.object(SpreadingRun, "row_credits", noting):
        produce(scene)
    assert len(victims) >= 2
    for victim in victims:
        assert "its legs differ" in reason_against(scene, _by_the_source(victim, SLOT_LIES[lie]))
        assert "other credits" in reason_against(
            scene, _by_the_destination(victim, SLOT_LIES[lie])
        )


@pytest.mark.parametrize(
    "field",
    [{"cursor": LAST_SLOT[:-1] + b"\0"}, {"stage": Stage.DONE}, {"copied": 99}, {"shard_key": 7}],
    ids=lambda field: next(iter(field)),
)
@pytest.mark.parametrize("name", STEPS)
def test_a_false_progress_ends_in_evidence(name, field):
    honest = SpreadingRun.finish
    lie = patch.object(
        SpreadingRun, "finish", lambda run: (after := honest(run)) and after._replace(**field)
    )
    assert reason_against(scenes()[name], lie)


def _switching_early(honest):
    return lambda *facts, **named: honest(*facts, **named)._replace(stage=Stage.COPIED, quota=1)


def _only_for_the_contract(step, shard_id, count):
    return step if step and step.shard(count) == shard_id else None


STEP_LIES = {
    "a switch before the copy is whole": (
        "a pause",
        Spreader,
        "next_step",
        _switching_early(Spreader.next_step),
        "its legs differ",
    ),
    "a block that ignores the copy": (
        "a pause",
        Spreader,
        "next_step",
        lambda *_, **__: None,
        "contract to spread",
    ),
    "a switch without all shards": (
        "the switch",
        schedule,
        "shards_of_step",
        lambda *_: [3],
        "not all shards",
    ),
    "a reference that stays plain": (
        "the switch",
        orders,
        "step_for",
        _only_for_the_contract,
        "its legs differ",
    ),
    "a slot that is not cleared": ("clearing", Journal, "clear_words", lambda *_: None, "state"),
}


@pytest.mark.parametrize("lie", STEP_LIES)
def test_a_false_step_ends_in_evidence(lie):
    name, *planted, reason = STEP_LIES[lie]
    assert reason in reason_against(scenes()[name], patch.object(*planted))


def test_spreading_without_the_rule_ends_in_evidence():
    scene = _scene(Producer(genesis_with_token(2, live_spreading=False)), 3, ())
    assert "contract to spread" in reason_against(
        scene, patch.object(Spreader, "why_forbidden", lambda *_: None)
    )
