"""Scenarios of splits and of changes of the rules."""

from contextlib import suppress

from quarkparsec.chain.block import SWEPT
from quarkparsec.chain.rules import LATEST_REVISION, RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Persisted
from quarkparsec.root.states import AllUpgraded, WritingRootBlock
from quarkparsec.shard.events import BlockCommitted, SplitDatabase, SplitPool
from quarkparsec.versions import FIRST_MARK, TRUE_BLOCKS_MARK
from quarkparsec.wire.epoch import Seal
from tests.simulation.scenarios.scene import Scene, scenario
from tests.simulation.scenery import GAS_LIMIT, ledger_of, relay_of


def _everybody_pays(scene, groups=4):
    for group in range(groups):
        scene.pay(scene.user(group), scene.user((group + 2) % groups, 1))


def _make_blocks(scene, count):
    for _ in range(count):
        _everybody_pays(scene)
        scene.settle()


def _split_and_divide(scene):
    """Split, until every shard has divided, and long before the sweeps end."""
    shards = list(scene.shards.values())
    scene.split()
    for each in shards:
        scene.until_seen(SplitPool, each)


@scenario(shards=2, splits=1)
def an_idle_cluster_splits(scene):
    _everybody_pays(scene)
    scene.settle()
    for shard in scene.shards.values():
        # so that its writes begin in the order in which they are asked for
        scene.slow_down(shard, 10)
    scene.split()


@scenario(shards=2, splits=1)
def users_pay_and_call_during_the_sweep(scene):
    _everybody_pays(scene)
    scene.settle()
    _split_and_divide(scene)
    scene.until(scene.has_begun, "the new halves")
    _everybody_pays(scene)
    for group in range(4):
        scene.call(scene.user(group, 2), ledger_of(group), 0, 0, 0, scene.user((group + 2) % 4, 1))


@scenario(shards=2, splits=1)
def a_contract_is_created_where_the_other_half_has_money(scene):
    _, address = scene.salt_for(home=3)
    scene.pay(scene.user(1), address)
    scene.settle()
    _split_and_divide(scene)
    scene.until(scene.has_begun, "the new halves")
    scene.pay(scene.user(3), address)
    scene.deploy(scene.user(1), home=3)


@scenario(shards=2, splits=1)
def payments_come_before_and_after_the_block_of_a_split_opens(scene):
    seal = scene.hold(Seal)
    _everybody_pays(scene)
    scene.split()
    seal.until_caught(2)
    _everybody_pays(scene)
    seal.release()
    assert scene.until_seen(SplitPool).waiting


@scenario(shards=1, splits=1)
def the_copy_of_a_database_begins_late(scene):
    copy = scene.hold(SplitDatabase, scene.shards[0])
    scene.split()
    copy.until_caught()
    written = scene.hold(Persisted, scene.shards[0])
    scene.wait(50)
    copy.release()
    scene.wait(100)
    written.release()


@scenario(shards=2, splits=1)
def a_shard_dies_in_the_middle_of_its_sweep(scene):
    _split_and_divide(scene)
    scene.forget()
    scene.until_seen(BlockCommitted, scene.shards[0])
    assert scene.checker.roots[-1].summaries[0].sweep != SWEPT
    scene.restart(scene.shards[0])


@scenario(shards=2, splits=1)
def the_master_dies_after_its_first_write_of_a_split(scene):
    scene.slow_down(scene.master, 100)
    scene.split()
    scene.until_in(scene.master, WritingRootBlock)
    scene.hold(Persisted, scene.master).until_caught().drop()
    scene.restart(scene.master)


@scenario(shards=1, splits=2)
def a_second_split_is_asked_for_during_the_sweep(scene):
    _split_and_divide(scene)
    with suppress(Rejected):
        scene.split()
    scene.settle()
    assert len(scene.shards) == 2


@scenario(shards=4)
def the_rules_change_some_blocks_after_they_are_recorded(scene):
    change = RuleChange(len(scene.checker.roots) + 3, gas_limit=2 * GAS_LIMIT)
    scene.master.do(lambda machine: machine.change_rules(scene.now_ms, change))
    _make_blocks(scene, 5)
    assert scene.checker.roots[-1].rules.gas_limit == change.gas_limit


class WithoutTrueBlocks(Scene):
    old_mark = FIRST_MARK


class InTheFirstRevision(Scene):
    old_mark = TRUE_BLOCKS_MARK


def _upgrade_and_change_rules_across_a_split_and_crashes(scene):
    roots = scene.checker.roots
    _make_blocks(scene, 1)
    scene.master.do(lambda machine: machine.step(scene.now_ms, AllUpgraded()))
    _make_blocks(scene, 3)
    assert roots[-1].rules.revision == LATEST_REVISION
    change = RuleChange(len(roots) + 3, fork="osaka", coinbase=b"\xc1" * 20)
    scene.master.do(lambda machine: machine.change_rules(scene.now_ms, change))
    _split_and_divide(scene)
    assert change in roots[-1].upcoming
    scene.restart(scene.master)
    scene.restart(scene.shards[0])
    _make_blocks(scene, 3)
    assert (roots[-1].rules.fork, roots[-1].header.coinbase) == (change.fork, change.coinbase)


@scenario(shards=2, splits=1, stage=WithoutTrueBlocks)
def an_old_chain_switches_to_true_blocks_and_changes_its_rules(scene):
    _upgrade_and_change_rules_across_a_split_and_crashes(scene)
    assert scene.checker.roots[1].rules is None


@scenario(shards=2, splits=1, stage=InTheFirstRevision)
def an_old_chain_raises_its_revision_and_changes_its_rules(scene):
    _upgrade_and_change_rules_across_a_split_and_crashes(scene)
    assert scene.checker.roots[1].rules.revision == 0


@scenario(shards=4)
def a_block_has_transactions_of_all_lanes_in_several_shards(scene):
    for shard in range(4):
        scene.pay(scene.user(shard), scene.user(shard, 1))
        scene.call(scene.user(shard, 1), relay_of((shard + 1) % 4), ledger_of(0), 0)
        scene.pay(scene.user(shard, 2), scene.user((shard + 1) % 4))
    scene.settle()
    assert any(len(each.order.runs) > 2 * len(each.order.shards) for each in scene.checker.roots)
