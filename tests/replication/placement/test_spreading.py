"""Generated clusters and loads: a contract is spread if its storage is a lasting limit, and never otherwise."""

from random import Random

import pytest

from quarkparsec.replication.placement.backlog import LASTING_SHARE
from quarkparsec.replication.placement.spreading import LASTING_MS, RECHECK_MS, SpreadingPolicy
from quarkparsec.types import Address
from quarkparsec.wire.load import CoreUse, StorageTally
from tests.root.load.scenes import COUNTER, Scene, calls

QUIET = b"\x99" * 20


def chosen_under(
    seed, *, seconds=100, is_on=lambda _: True, exempts=False, walks=False, **changed
):
    """Return the busy tokens of a random load, what is chosen, and after how many seconds."""
    random = Random(seed)
    slaves, token_count = random.choice((4, 8, 16)), random.choice((1, 2, 30))
    home = random.randrange(slaves)
    tokens = [Address(random.randbytes(20), home + 256 * number) for number in range(token_count)]
    load = {
        "own": 0.93,
        "others": random.uniform(0.1, 0.55),
        "cores": slaves,
        "fill": 0.4,
        "backlog": True,
    }
    load |= {"words": 6_000, "rest": 300, "others_changes": 400, "calls": {}} | changed
    scene = Scene(slaves)
    policy, exempt = (
        SpreadingPolicy(scene.minute, {token.recipient for token in tokens if walks}),
        {token.recipient for token in tokens if exempts},
    )
    stored = (*[(*token, load["words"] // token_count) for token in tokens], (QUIET, home, 20))
    for second in range(seconds):
        uses = [
            load["own" if shard == home else "others"] + random.uniform(-0.04, 0.04)
            for shard in range(slaves)
        ]
        for slave, use in zip(scene.topology.slaves, uses, strict=True):
            scene.minute.cores.record_use(
                slave.name, CoreUse(use, max(0, load["cores"] - sum(uses))), scene.topology
            )
        tallies = {shard: [calls(0.8 / slaves, home, **load["calls"])] for shard in range(slaves)}
        scene.run(1, tallies, epoch_ms=1_000, fill=load["fill"])
        for shard in range(slaves):
            own = StorageTally(load["words"] + load["rest"], stored)
            scene.minute.add_storage(
                shard, own if shard == home else StorageTally(load["others_changes"], ())
            )
        policy.poll(
            scene.now_ms, scene.topology, exempt, has_backlog=load["backlog"] and is_on(second)
        )
        if policy.chosen:
            break
    return tokens, [*policy.chosen], second


@pytest.mark.parametrize("seed", range(8))
def test_the_busy_tokens_are_chosen_after_a_minute_despite_short_lulls(seed):
    tokens, chosen, second = chosen_under(
        seed, is_on=lambda second: second % 10 != 7, fill=(0.4, 1)[seed % 2]
    )
    assert (chosen, second) == (tokens, 60)


NEVER = {
    "a burst": {"is_on": lambda second: 20 <= second < 75},
    "bursts half of the time": {"is_on": lambda second: second % 20 < 10},
    "nothing waits": {"backlog": False},
    "gas is the limit": {"fill": 0.95, "own": 0.7, "others": 0.2},
    "a single pool": {"calls": {"slot": COUNTER}},
    "unpredictable calls": {"calls": {"hindered": True}},
    "two cores": {"cores": 2, "others": 0.04},
    "no idle core": {"cores": 0},
    "all slaves are busy": {"others": 0.92, "cores": 64},
    "the slave has time": {"own": 0.5, "others": 0.1},
    "the others store as much": {"others_changes": 4_000},
    "most changes are elsewhere": {"rest": 9_000},
    "the tokens are exempt": {"exempts": True},
    "calls walk the tokens": {"walks": True},
}


@pytest.mark.parametrize("name", NEVER)
def test_nothing_else_spreads_a_contract(name):
    assert [chosen_under(seed, **NEVER[name])[1] for seed in range(3)] == [[]] * 3


# --- each threshold at its value, and one beyond

HOT, WARM = Address(b"\x11" * 20, 0), Address(b"\x22" * 20, 0)
LESS = 2**-20


def watched(*, uses=(1, 0, 0), idle=4, fill=0, words=(1_280, 0), others=0):
    """The candidates after one second. Their slave changes 1,280 words, and two more slaves `others` each."""
    scene = Scene(3)
    for slave, use in zip(scene.topology.slaves, uses, strict=True):
        scene.minute.cores.record_use(slave.name, CoreUse(use, idle), scene.topology)
    scene.run(1, {shard: [calls(0.2)] for shard in range(3)}, epoch_ms=1_000, fill=fill)
    changed = tuple((*token, count) for token, count in zip((HOT, WARM), words, strict=True))
    for shard, tally in enumerate([StorageTally(1_280, changed), *[StorageTally(others, ())] * 2]):
        scene.minute.add_storage(shard, tally)
    policy = SpreadingPolicy(scene.minute)
    policy.poll(scene.now_ms, scene.topology, (), has_backlog=True)
    return policy.watched


@pytest.mark.parametrize(
    ("enough", "too_little"),
    [
        ({"idle": 2}, {"idle": 2 - LESS}),
        ({"uses": (1, 0.625, 0.625), "idle": 0.75}, {"uses": (1.5, 1, 1), "idle": 0.75 - LESS}),
        ({"uses": (1, 0.625, 0.625)}, {"uses": (1, 0.625, 0.625 + LESS)}),
        ({"uses": (0.6, 0, 0)}, {"uses": (0.6 - LESS, 0, 0)}),
        ({"uses": (0.8, 0, 0), "fill": 1}, {"uses": (0.8 - LESS, 0, 0), "fill": 1}),
        ({"uses": (0.6, 0, 0), "fill": 0.8 - LESS}, {"uses": (0.6, 0, 0), "fill": 0.8}),
        ({"others": 640}, {"others": 641}),
        ({"words": (640, 0)}, {"words": (639, 0)}),
        ({"words": (700, 10)}, {"words": (700, 9)}),
    ],
    ids=str,
)
def test_a_contract_is_a_candidate_from_each_threshold_on(enough, too_little):
    assert len(watched(**enough)) == len(watched(**too_little)) + 1


def is_chosen(times_ms, quiet_ms=()):
    """Whether samples at these times choose a contract that limits the chain at all but the quiet ones."""
    policy = SpreadingPolicy(None)
    policy._limiting = lambda *_: {HOT: "slave-0"}
    for now_ms in times_ms:
        policy.poll(now_ms, None, (), has_backlog=now_ms not in quiet_ms)
    return bool(policy.chosen)


def test_a_load_must_last_a_whole_minute_without_a_gap_of_over_half_of_it():
    assert is_chosen([0, 30_000, 60_000])
    assert not is_chosen([0, 30_000, 59_999])
    assert not is_chosen([0, 30_001, 60_000])
    assert is_chosen([0, 30_000, 59_000, 60_000])
    assert not is_chosen([0, 30_000, 59_001, 60_000])
    assert is_chosen([0, 1_000, 31_000, 61_000], quiet_ms=[0])


def test_a_load_may_rest_in_only_a_few_samples():
    times_ms = [*range(0, 57_000, 3_000), 60_000]
    allowed = len(times_ms) - round(LASTING_SHARE * len(times_ms))
    assert is_chosen(times_ms, times_ms[1:][:allowed])
    assert not is_chosen(times_ms, times_ms[1:][: allowed + 1])


# --- the decision before each further contract


def begun(limiting_at, spreading_s, seconds):
    """Return the second at which each contract is begun, if `limiting_at(second)` has those that would limit the
    chain, and spreading one takes `spreading_s`."""
    policy, found, free_s = SpreadingPolicy(None), {}, 0
    for second in range(seconds):
        limiting = {token: "slave-0" for token in limiting_at(second) if token not in found}
        policy._limiting = lambda *_, limiting=limiting: limiting
        if second < free_s:
            policy.forget_load()
        elif token := policy.poll(1_000 * second, None, (), has_backlog=True):
            del policy.chosen[token]
            found[token], free_s = second, second + 1 + spreading_s
    return found


@pytest.mark.parametrize("seed", range(20))
def test_tokens_of_one_slave_follow_each_other_quickly_and_only_while_the_load_lasts(seed):
    random = Random(seed)
    tokens = [Address(random.randbytes(20), 0) for _ in range(random.randrange(2, 40))]
    spreading_s, end_s = random.choice((1, 20, 300)), random.randrange(61, 1_000)
    found = begun(lambda second: tokens * (second < end_s), spreading_s, 3_000)
    due = range(LASTING_MS // 1_000, end_s, 1 + spreading_s + RECHECK_MS // 1_000)
    assert found == dict(zip(tokens, due, strict=False))


@pytest.mark.parametrize(
    ("lull", "second"),
    [((), 76), ((72,), 76), ((76,), 77), ((72, 73), 71 + 60), (range(61, 200), 200 + 60)],
)
def test_a_contract_whose_load_has_paused_after_a_spreading_needs_another_minute(lull, second):
    found = begun(lambda second: [HOT, WARM] * (second not in lull), 10, 400)
    assert found == {HOT: 60, WARM: second}


def test_a_contract_that_was_not_busy_in_the_minute_is_not_spread_after_a_few_seconds():
    found = begun(lambda second: [HOT, WARM] if second < 61 else [Address(QUIET, 0)], 10, 130)
    assert found == {HOT: 60}
