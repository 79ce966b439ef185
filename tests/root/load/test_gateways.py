"""The advice names gateways if their processes are saturated while the slaves have room."""

import pytest

from quarkparsec.root.load.gateways import PRESSED_CORES, SATURATED_CORES, SATURATED_S_MIN
from quarkparsec.wire.load import GatewayUse, Limit
from tests.root.load.scenes import Scene, calls

BUSY_SLAVES = {shard: [calls(0.2, home=shard)] for shard in range(4)}


def run(scene, seconds, *loops, slaves=0.0, idle=4.0, tallies=None, name="gateway-0", **epochs):
    """Let time pass in which the processes of a gateway use the cores `loops`."""
    scene.use_cores(slaves, idle)
    for _ in range(seconds):
        scene.run(1, tallies or {}, **epochs)
        for index, loop in enumerate(loops):
            use = GatewayUse(name, len(loops), loop, idle, "add one")
            scene.minute.gateways.record_use(scene.now_ms, f"{name}-{index}", use, slaves)
    return scene


@pytest.mark.parametrize("tallies", [None, BUSY_SLAVES], ids=["reads", "calls"])
def test_a_saturated_gateway_is_named_with_its_remedy(tallies):
    report = run(Scene(), 10, 0.98, slaves=0.7, tallies=tallies).report()
    assert report.limit == Limit.GATEWAYS
    assert report.advice == (
        "More slaves wouldn't help, but more gateways would: "
        "gateway-0 had no time to spare for 10 s, while the slaves had some; add one."
    )


@pytest.mark.parametrize(
    ("seconds", "loops", "slaves", "idle", "is_named"),
    [
        (SATURATED_S_MIN, [SATURATED_CORES], 0.5, 4, True),
        (SATURATED_S_MIN - 1, [1], 0.5, 4, False),
        (10, [SATURATED_CORES - 0.01], 0.5, 4, False),
        (10, [1], SATURATED_CORES, 4, False),
        (10, [PRESSED_CORES], 0.5, 0, True),
        (10, [PRESSED_CORES - 0.01], 0.5, 0, False),
        (10, [0.7], 0.8, 0, False),
        (10, [1, 0.1], 0.5, 4, False),
        (10, [1, 1, 0.1], 0.5, 4, True),
    ],
)
def test_each_threshold(seconds, loops, slaves, idle, is_named):
    report = run(Scene(), seconds, *loops, slaves=slaves, idle=idle).report()
    assert (report.limit == Limit.GATEWAYS) == is_named
    assert ("with more cores" in report.advice) == (is_named and not idle)


def test_of_several_ports_the_one_that_was_saturated_for_longest_is_named():
    scene = run(run(Scene(), 9, 1, 1, name="gateway-1"), 4, 1)
    assert "the 2 processes of gateway-1 had no time to spare for 9 s" in scene.report().advice


def test_a_short_saturation_does_not_hide_that_the_slaves_were_the_limit():
    scene = run(Scene(), 30, 0.5, slaves=0.95, tallies=BUSY_SLAVES)
    assert run(scene, 4, 1).report().limit == Limit.SLAVES


def test_full_blocks_come_first():
    assert run(Scene(), 10, 1, payments=50, fill=0.95).report().limit == Limit.GAS


def test_a_saturation_is_forgotten_after_a_minute():
    scene = run(run(Scene(), 5, 1), 55, 0.1)
    assert scene.report().limit == Limit.GATEWAYS
    assert run(scene, 5, 0.1).report().limit == Limit.NOTHING
