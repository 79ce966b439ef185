"""Scenarios of the epoch protocol, the pool and the gateway."""

from quarkparsec.root.states import ClockRead, WritingRootBlock
from quarkparsec.root.topology import Move
from quarkparsec.shard.events import BlockCommitted
from quarkparsec.shard.states import InDoubt, Joining
from quarkparsec.wire.epoch import Commit, Enlist, Join, LaneEnded, Sealed, Welcome
from tests.simulation.lookups import GATEWAY
from tests.simulation.scenarios.scene import scenario
from tests.simulation.scenery import ledger_of, relay_of
from tests.simulation.waits import EPOCHS_MAX


def pay_within_each_shard(scene):
    for shard in scene.shards:
        scene.pay(scene.user(shard), scene.user(shard, 1))


@scenario(shards=2)
def the_masters_disk_is_slow(scene):
    scene.slow_down(scene.master, 200)
    pay_within_each_shard(scene)
    scene.until_in(scene.master, WritingRootBlock)


@scenario(shards=2)
def one_shard_is_slow_to_end_its_lane(scene):
    ended = scene.hold(LaneEnded, shard_id=1)
    scene.pay(scene.user(0), scene.user(1))
    pay_within_each_shard(scene)
    ended.until_caught()
    scene.until_seen(LaneEnded, shard_id=0)
    scene.wait(50)
    ended.release()


@scenario(shards=2)
def one_shard_is_slow_to_seal(scene):
    sealed = scene.hold(Sealed, shard_id=1)
    pay_within_each_shard(scene)
    sealed.until_caught()
    scene.until_seen(Sealed, shard_id=0)
    scene.wait(50)
    sealed.release()


@scenario(shards=2)
def an_answer_of_the_last_epoch_comes_again(scene):
    pay_within_each_shard(scene)
    scene.settle()
    ended = scene.hold(LaneEnded)
    pay_within_each_shard(scene)
    ended.until_caught(2)
    scene.repeat(LaneEnded, shard_id=1)
    scene.wait(50)
    ended.release()


@scenario(shards=2)
def a_shard_comes_back_while_its_block_is_in_doubt(scene):
    sealed = scene.hold(Sealed, shard_id=0)
    pay_within_each_shard(scene)
    scene.until_seen(Sealed, shard_id=1)
    scene.forget()
    scene.restart(scene.shards[1])
    assert scene.until_seen(Join, shard_id=1).sealed
    scene.wait(50)
    sealed.until_caught().release()


@scenario(shards=1)
def a_shard_dies_before_it_hears_of_the_commit(scene):
    commit = scene.hold(Commit)
    pay_within_each_shard(scene)
    commit.until_caught().drop()
    scene.until_in(scene.shards[0], InDoubt)
    scene.restart(scene.shards[0])


@scenario(shards=1)
def a_welcome_of_an_earlier_start_comes_again(scene):
    pay_within_each_shard(scene)
    scene.settle()
    welcome = scene.hold(Welcome)
    scene.restart(scene.shards[0])
    welcome.until_caught()
    scene.until_in(scene.shards[0], Joining)
    scene.repeat(Welcome)
    welcome.release()


@scenario(shards=2)
def the_master_restarts_between_two_calls(scene):
    scene.call(scene.user(0), ledger_of(1), 0)
    scene.settle()
    scene.restart(scene.master)
    scene.call(scene.user(0), ledger_of(1), 0)


@scenario(shards=1)
def the_masters_clock_is_set_back(scene):
    for error_ms in (14_000, 0):
        scene.master.step(ClockRead(error_ms))
        pay_within_each_shard(scene)
        scene.settle()


@scenario(shards=4)
def a_call_needs_a_dormant_shard(scene):
    scene.call(scene.user(0), relay_of(1), ledger_of(2), 0)
    scene.settle()
    scene.until_seen(Enlist, shards=(2,))


@scenario(shards=2)
def a_shard_sleeps_through_several_blocks(scene):
    for _ in range(4):
        scene.pay(scene.user(0), scene.user(0, 1))
        scene.settle()
    assert scene.shards[1].machine.root_head.epoch < len(scene.checker.roots) - 2
    scene.pay(scene.user(1), scene.user(1, 1))


@scenario(shards=1)
def a_later_sender_has_many_payments(scene):
    scene.pay(scene.user(0), scene.user(0, 2))
    for _ in range(EPOCHS_MAX + 2):
        scene.pay(scene.user(0, 1), scene.user(0, 2))


# --- the gateway


@scenario(shards=2)
def a_search_comes_between_the_commits_of_two_shards(scene):
    """The call has left its sender's pool, and the shard that has executed it doesn't show it yet."""
    commit = scene.hold(Commit, scene.shards[1])
    call = scene.call(scene.user(0), ledger_of(1), 0)
    scene.until_seen(BlockCommitted, scene.shards[0])
    scene.lookups.find(call.hash)
    scene.wait(200)
    commit.until_caught().release()
    scene.until(lambda: scene.lookups.found, "the search")


@scenario(shards=2)
def a_gateway_hears_late_of_a_move(scene):
    payment = scene.pay(scene.user(0), scene.user(0, 1))
    scene.settle()
    scene.lookups.move(Move(0, "slave-2"), {GATEWAY: 200})
    scene.wait(1)
    scene.lookups.find(payment.hash)
    scene.until(lambda: scene.lookups.found, "the search")


def _ask_about_a_contract_before_it_exists(scene):
    """Returns a gateway, and what delivers the directory's answer to it."""
    gateway, contract = scene.clients.gateways[0], scene.deploy(scene.user(0), home=1)
    return gateway, gateway.ask([scene.sign(scene.user(1), contract)])


@scenario(shards=2)
def a_gateway_misses_the_block_of_a_creation(scene):
    gateway, answer = _ask_about_a_contract_before_it_exists(scene)
    answer()
    scene.settle()
    pay_within_each_shard(scene)
    scene.settle()
    gateway.follow(is_cut_off=True)


@scenario(shards=2)
def the_block_of_a_creation_overtakes_the_directorys_answer(scene):
    gateway, answer = _ask_about_a_contract_before_it_exists(scene)
    scene.until_seen(BlockCommitted, scene.shards[0])
    gateway.follow()
    answer()
