"""The master carries out the steps that its policies choose, says what one waits for, and gives up a stuck one."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace

from cluster.limits import REQUESTED_BLOCK_MS, SLOW_BLOCK_MS
from cluster.master.autopilot import MasterAutopilot
from cluster.runtime.driver import now_ms
from quarkparsec.chain.live_spreading import Stage
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.replication.placement.autopilot import Autopilot, Split
from quarkparsec.replication.placement.control_plane import ControlPlane, Promote
from quarkparsec.replication.placement.spreading import SpreadingPolicy
from quarkparsec.root.schedule import Schedule
from quarkparsec.types import Address, home_key
from quarkparsec.wire.operations import ExemptContract, Reshard, SetAutopilot, SpreadContract
from tests.cluster.moving_cluster import running, until
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow


def test_the_contracts_that_the_policy_chooses_are_spread_unless_exempt(tmp_path, monkeypatch):
    exempt, busy = (Address(one, home_key(one)) for one in (b"\6" * 20, b"\7" * 20))
    token = {"balance": "0", "code": "0x00", "storage": {"0x01": "0x02"}}
    alloc = {exempt.recipient: token, busy.recipient: token}
    choices, steps = {}, []

    def choose(policy, _now_ms, _topology, barred, **_):
        policy.chosen.update(choices)
        choices.clear()
        return next((each for each in policy.chosen if each.recipient not in barred), None)

    monkeypatch.setattr(SpreadingPolicy, "poll", choose)

    async def scene():
        async with running(make_identity(tmp_path, alloc, live_spreading=True)) as cluster:
            master, spreading = cluster.master, cluster.master._autopilot._spreading
            monkeypatch.setattr(
                spreading, "committed", lambda block: steps.append(block.spreading)
            )
            await master._handle_order(ExemptContract(exempt.recipient, is_exempt=True))
            choices.update({exempt: "the busiest", busy: "the next"})
            await until(lambda: any(step and step.has_ended for step in steps))
            return spreading.view

    view = run_steadily(scene())
    *_, last = begun = [step for step in steps if step]
    assert ({step.contract for step in begun}, last.stage) == ({busy.recipient}, Stage.DONE)
    assert (view.contract, view.reason) == (busy.recipient, "the next")


def test_the_split_that_the_autopilot_chooses_doubles_the_shards(tmp_path, monkeypatch):
    choices = []
    monkeypatch.setattr(Autopilot, "_choose", lambda *_: choices.pop() if choices else "")

    async def scene():
        async with running(make_identity(tmp_path)) as cluster:
            master, autopilot = cluster.master, cluster.master._autopilot
            choices.append(Split(8, "of a backlog"))
            autopilot._autopilot._next_pass_ms = 0
            await master._handle_order(SetAutopilot(is_on=True))
            await until(lambda: not (choices or autopilot._tasks))
            return master.machine.head.shard_count, autopilot.view.steps

    shard_count, (step,) = run_steadily(scene())
    assert (shard_count, step.action, step.error) == (8, "split the shards into 8", "")


def test_groups_grow_and_shrink_with_the_autopilot_off_but_not_while_a_shard_is_held(
    tmp_path, monkeypatch
):
    monkeypatch.setattr("quarkparsec.replication.placement.autopilot.CALM_MS", 0)

    async def scene():
        async with running(make_identity(tmp_path, min_epoch_ms=20)) as cluster:
            master, machine = cluster.master, cluster.master.machine
            autopilot, health = master._autopilot, master._health
            await until(lambda: all(shard.joined for shard in machine.shards))
            await until(lambda: len(autopilot._autopilot._reports) == 2)
            for replicas in 2, 1:
                await until(lambda: machine.shards[1].joined and not autopilot._tasks)
                master.driver.run(lambda: machine.hold(now_ms(), 1))
                health.follow(replace(health.config, replicas=replicas), None)
                autopilot.tick(health.latest, master._eligibility)
                assert not autopilot._tasks
                master.driver.run(lambda: machine.release(now_ms(), 1))
                await until(lambda wanted=replicas: sizes_of_groups(machine) == {wanted})
            assert not autopilot.view.settings.is_on

    run_steadily(scene())


def sizes_of_groups(machine):
    return {len(group.replicas) for group in machine.topology.groups}


@pytest.mark.parametrize(
    ("module", "order", "awaited", "error"),
    [
        ("splits", Reshard(8), "the split needs a root block", Unavailable),
        ("spreading", SpreadContract(b"\7" * 20, 7), "isn't being spread yet", Rejected),
    ],
)
def test_a_step_that_no_block_begins_is_named_and_then_given_up(
    module, order, awaited, error, tmp_path, monkeypatch
):
    async def scene():
        async with running(make_identity(tmp_path, live_spreading=True)) as cluster:
            master, clock = cluster.master, Mock(return_value=now_ms())
            machine, autopilot, began_ms = master.machine, master._autopilot, clock()

            def is_pending():
                return bool(machine.splits or machine.spreader.wanted)

            def waiting_after(time_ms):
                clock.return_value = began_ms + time_ms
                autopilot.tick(autopilot._health.latest, Mock(preferred=lambda *_: set()))
                return autopilot.view.waiting

            monkeypatch.setattr(Schedule, "due_ms", lambda *_: None)
            monkeypatch.setattr(f"cluster.master.{module}.now_ms", clock)
            request = asyncio.create_task(master._handle_order(order))
            await until(lambda: is_pending() or request.done())
            assert not waiting_after(SLOW_BLOCK_MS - 1)
            assert awaited in waiting_after(SLOW_BLOCK_MS)
            waiting_after(REQUESTED_BLOCK_MS - 1)
            assert is_pending()
            waiting_after(REQUESTED_BLOCK_MS)
            assert not is_pending()
            with pytest.raises(error, match="block"):
                await request
            assert not waiting_after(REQUESTED_BLOCK_MS)

    run_steadily(scene())


def test_the_planner_hears_of_a_refused_change_and_of_a_failed_read(tmp_path, monkeypatch):
    refused, lost = Mock(), Mock()
    reads = AsyncMock(
        side_effect=[ControlPlane(), Unavailable("no leader"), asyncio.CancelledError]
    )
    monkeypatch.setattr("cluster.master.autopilot.REPORT_MS", 1)
    monkeypatch.setattr("cluster.master.autopilot.MasterControlPlane.read", reads)
    monkeypatch.setattr(MasterAutopilot, "_change_control_plane", AsyncMock(side_effect=Rejected))
    monkeypatch.setattr(Autopilot, "poll_control_plane", lambda *_: (Promote("c"), None))
    monkeypatch.setattr(Autopilot, "refused_control_plane", refused)
    monkeypatch.setattr(Autopilot, "lost_control_plane", lost)

    async def scene():
        async with running(make_identity(tmp_path)) as cluster:
            autopilot = cluster.master._autopilot
            await until(lambda: autopilot._situation)
            with pytest.raises(asyncio.CancelledError):
                await autopilot._reconcile_control_plane(0)

    run_steadily(scene())
    assert ([call.args[1] for call in refused.mock_calls], lost.call_count) == ([Promote("c")], 1)
