"""Scenarios of lane 3."""

from quarkparsec.wire.epoch import Seal
from quarkparsec.wire.lanes import Credits, CreditsResponse
from tests.simulation.scenarios.scene import scenario


@scenario(shards=2)
def credits_are_lost(scene):
    lost = scene.hold(Credits)
    scene.pay(scene.user(0), scene.user(1))
    scene.pay(scene.user(1), scene.user(1, 1))
    lost.until_caught().drop()


@scenario(shards=2)
def credits_of_the_last_epoch_come_again(scene):
    scene.pay(scene.user(0), scene.user(1))
    scene.settle()
    seal = scene.hold(Seal, scene.shards[1])
    scene.pay(scene.user(0), scene.user(1, 1))
    seal.until_caught()
    scene.repeat(Credits)
    scene.wait(50)
    seal.release()


def _pay_a_contract_in_the_epoch_of_its_creation(scene, lives):
    """Shard 1, the home of its address, refuses the credit, so shard 0 makes a second plan."""
    scene.pay(scene.user(0), scene.deploy(scene.user(lives), home=1))


@scenario(shards=4)
def the_only_credit_for_a_shard_is_refused(scene):
    _pay_a_contract_in_the_epoch_of_its_creation(scene, lives=2)
    scene.settle()
    assert scene.until_seen(CreditsResponse, version=1).refused


@scenario(shards=2)
def one_of_two_credits_is_refused(scene):
    _pay_a_contract_in_the_epoch_of_its_creation(scene, lives=1)
    scene.pay(scene.user(0, 1), scene.user(1, 1))
    scene.settle()
    scene.until_seen(Credits, version=2)


@scenario(shards=2)
def credits_of_the_first_plan_come_after_the_second(scene):
    seal = scene.hold(Seal, scene.shards[1])
    _pay_a_contract_in_the_epoch_of_its_creation(scene, lives=1)
    seal.until_caught()
    scene.until_seen(Credits, version=2)
    scene.repeat(Credits, version=1)
    scene.wait(50)
    seal.release()
