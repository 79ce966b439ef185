"""The sentence on more slaves is true under each kind of load."""

from random import Random

import pytest
from msgspec.structs import replace

from quarkparsec.root.load.divisibility import slot_name
from quarkparsec.root.load.minute import LastMinute
from quarkparsec.wire.load import CoreUse, Limit
from tests.root.load.scenes import COIN, COUNTER, POOL, TREASURY, Scene, calls

ENTRY = COIN + b"\xee" * 32
WONT = "More slaves wouldn't help"


def says(scene, limit, beginning, *parts):
    report = scene.report()
    assert report.limit == limit, report.advice
    assert report.advice.startswith(beginning)
    assert [each for each in parts if each not in report.advice] == [], report.advice
    assert report.advice.endswith(".")
    assert ". " not in report.advice


def even(share, slaves=4):
    return {shard: [calls(share, home=shard)] for shard in range(slaves)}


def lent(slaves, share):
    """The coin's calls run in all shards but its own."""
    return {shard: [calls(share / (slaves - 1))] for shard in range(1, slaves)}


def test_an_idle_chain_needs_nothing():
    says(Scene(), Limit.NOTHING, WONT, "no transaction")
    says(Scene().run(5, {0: []}), Limit.NOTHING, WONT, "no transaction")


def test_a_light_load_needs_nothing_even_on_one_slot():
    says(Scene().run(30, {0: [calls(0.2, slot=COUNTER)]}), Limit.NOTHING, WONT, "at most 20 %")


def test_at_a_slow_pace_the_calls_of_a_block_have_its_whole_time():
    scene = Scene(min_epoch_ms=5_000).run(30, {0: [calls(2.0)]}, epoch_ms=5_000)
    says(scene, Limit.NOTHING, WONT, "at most 10 %")


@pytest.mark.parametrize(
    ("blocks", "fill", "limit", "words"),
    [
        (6, 0.95, Limit.GAS, "more gas would: there is time to spare, and the blocks of shard 2"),
        (6, 0.5, Limit.NOTHING, "at most"),
        (1, 0.95, Limit.NOTHING, "at most"),
    ],
)
def test_blocks_that_stay_full_need_gas_and_no_slaves(blocks, fill, limit, words):
    tallies = {2: [replace(calls(0.5, home=2), fill=fill)]}
    scene = Scene(min_epoch_ms=5_000).run(5 * blocks, tallies, epoch_ms=5_000)
    says(scene, limit, WONT, words)


@pytest.mark.parametrize(
    ("own", "idle", "limit", "beginning"),
    [
        (0.1, 4, Limit.NOTHING, f"{WONT}: the load is mostly payments"),
        (0.9, 4, Limit.SLAVES, "More slaves would help: the load is mostly payments"),
        (0.45, 0, Limit.CORES, "More slaves would help only with more cores"),
    ],
)
@pytest.mark.parametrize("tallies", [{}, {0: [calls(0.002)]}])
def test_payments_are_judged_by_the_cores_that_they_take(tallies, own, idle, limit, beginning):
    scene = Scene(slaves=2, shards=4)
    scene.use_cores(own, idle)
    says(scene.run(10, tallies, payments=500), limit, beginning)


def test_a_few_payments_need_nothing_on_a_machine_that_is_busy_with_other_work():
    scene = Scene(slaves=2, shards=4)
    scene.use_cores(0.45, 0)
    says(scene.run(1, {}, payments=1), Limit.NOTHING, WONT, "mostly payments")


@pytest.mark.parametrize("seed", range(20))
def test_on_busy_cores_only_the_rate_of_payments_decides_whether_more_cores_help(seed):
    chance = Random(seed)
    epoch_ms, seconds = chance.choice([250, 500, 1_000, 5_000]), chance.randint(10, 90)
    for rate, limit in (
        (chance.randint(4, 10), Limit.NOTHING),
        (chance.randint(50, 9_000), Limit.CORES),
    ):
        scene = Scene(slaves=2, shards=chance.choice([2, 4, 16]), min_epoch_ms=epoch_ms)
        scene.use_cores(chance.uniform(0.45, 0.9), 0)
        scene.run(seconds, {}, payments=rate * epoch_ms // 1_000, epoch_ms=epoch_ms)
        assert scene.report().limit == limit, rate


def test_blocks_that_are_full_of_payments_need_more_gas():
    scene = Scene(slaves=2).run(10, {}, payments=50, fill=0.95)
    says(scene, Limit.GAS, "More slaves wouldn't help, but more gas would", "the blocks are full")


@pytest.mark.parametrize(
    ("fork", "gas_limit", "words"),
    [
        ("osaka", 30_000_000, "`quarkparsec change-rules --gas-limit 60000000`"),
        ("osaka", 60_000_000, "`quarkparsec change-rules --gas-limit 67108864`"),
        ("prague", 60_000_000, "`quarkparsec change-rules --gas-limit 100000000`"),
        (
            "osaka",
            2**26,
            "osaka allows no higher gas limit, so only more shards or quicker blocks",
        ),
    ],
)
def test_full_blocks_get_the_command_that_raises_the_gas_limit(fork, gas_limit, words):
    scene = Scene(slaves=2).run(10, {}, payments=50, fill=0.95)
    scene.rules = scene.rules._replace(fork=fork, gas_limit=gas_limit)
    says(scene, Limit.GAS, WONT, words)


@pytest.mark.parametrize("tallies", [{}, {0: [replace(calls(0.05), fill=0.95)]}])
def test_blocks_stop_counting_as_full_once_the_gas_limit_is_raised(tallies):
    scene = Scene(slaves=2).run(10, tallies, payments=50, fill=0.95)
    limits = []
    for gas_limit in (500_000, 500_000, 1_000_000):
        scene.minute.use_gas_limit(gas_limit)
        limits.append(scene.report().limit)
    assert limits == [Limit.GAS, Limit.GAS, Limit.NOTHING]


def test_one_shard_needs_more_shards_too():
    scene = Scene(slaves=1).run(10, {0: [calls(0.55)]})
    says(scene, Limit.SLAVES, "More slaves, with more shards, would help", "one slave runs all")


def test_the_shards_of_one_slave_add_up():
    scene = Scene(slaves=1, shards=4).run(10, even(0.13))
    says(scene, Limit.SLAVES, "More slaves would help: one slave runs all")


@pytest.mark.parametrize(
    ("slaves", "own", "tallies"),
    [(1, 1.0, {0: [calls(0.55)]}), (2, 0.6, {0: [calls(0.55)]}), (4, 0.9, even(0.5))],
)
def test_without_a_core_to_spare_slaves_alone_do_not_help(slaves, own, tallies):
    scene = Scene(slaves)
    scene.use_cores(own, idle=0.2)
    says(scene.run(10, tallies), Limit.CORES, "More slaves would help only with more cores")


def test_cores_that_are_idle_after_the_load_do_not_count():
    scene = Scene(slaves=1)
    scene.use_cores(1, idle=0.1)
    scene.run(5, {0: [calls(0.55)]}).use_cores(0, idle=2)
    says(scene.run(30, {}), Limit.CORES, "More slaves would help only with more cores")


@pytest.mark.parametrize("idle", [0.1, 30])
@pytest.mark.parametrize("slaves", [1, 4, 16])
def test_nothing_helps_a_counter(slaves, idle):
    scene = Scene(slaves, idle=idle).run(10, {0: [calls(0.5, slot=COUNTER)]})
    says(scene, Limit.SLOT, WONT, f"slot 6 of 0x{COIN.hex()}", "100 %")


def test_a_counter_is_found_on_a_host_whose_cores_others_take():
    scene = Scene(slaves=2)
    scene.use_cores(0.2, idle=0)
    says(scene.run(10, {0: [calls(0.27, slot=COUNTER)]}), Limit.SLOT, WONT, "slot 6")


def test_a_treasury_is_named_whichever_contracts_pay_it():
    paying = [calls(0.25, contract=it, slot=ENTRY, holder=TREASURY) for it in (COIN, POOL)]
    says(Scene().run(10, {0: paying}), Limit.SLOT, WONT, f"the entry of 0x{TREASURY.hex()}")


def test_a_slot_with_most_of_the_time_leaves_little_to_gain():
    scene = Scene(slaves=1).run(10, {0: [calls(0.33, slot=COUNTER), calls(0.22)]})
    says(scene, Limit.SLOT, "More slaves would help little", "60 %")


def pools(each_slave):
    """Four slaves are full of swaps."""
    return {
        shard: [
            calls(0.5 / each_slave, shard, POOL, bytes([shard, n]) * 10 + bytes(32))
            for n in range(each_slave)
        ]
        for shard in range(4)
    }


def test_pools_divide_until_each_has_a_slave():
    says(Scene(shards=8).run(10, pools(4)), Limit.SLAVES, "More slaves would help")
    says(Scene(shards=8).run(10, pools(1)), Limit.SLOT, WONT, "25 %")


@pytest.mark.parametrize(
    ("slaves", "beginning"),
    [
        (2, "More slaves would help, up to about 2.5 times one shard's rate on 4 slaves"),
        (4, "More slaves would help, up to 3 to 4 times one shard's rate near 16"),
        (16, "More slaves would hardly help"),
    ],
)
def test_a_plain_contract_grows_until_its_own_slave_is_full(slaves, beginning):
    scene = Scene(slaves, shards=16, idle=30).run(10, lent(slaves, 0.8))
    says(scene, Limit.LENDER, beginning, f"0x{COIN.hex()}", "slave-0 lends")


def test_a_lender_is_no_limit_for_good_where_contracts_may_spread():
    scene = Scene(16, shards=32, idle=30).run(10, lent(16, 0.8))
    says(scene, Limit.LENDER, "More slaves would hardly help", "--live-spreading")
    scene.spreads = True
    says(scene, Limit.LENDER, "More slaves would help, most of all once the state is spread")


def test_a_lender_is_told_what_further_slaves_lack():
    scene = Scene()
    scene.use_cores(0.9, idle=0.1)
    says(scene.run(10, lent(4, 0.8)), Limit.LENDER, "More slaves, with more shards and cores,")


def test_a_merchant_in_the_lender_is_not_the_limit():
    tallies = lent(16, 1.2) | {0: [calls(0.1, slot=ENTRY)]}
    says(Scene(16).run(10, tallies), Limit.LENDER, "More slaves would hardly help")


def test_an_even_load_that_fills_all_slaves_grows():
    scene = Scene(shards=8).run(10, even(0.5))
    says(scene, Limit.SLAVES, "More slaves would help: the calls are spread evenly")


@pytest.mark.parametrize(("own", "limit"), [(0.85, Limit.SLAVES), (0.4, Limit.NOTHING)])
def test_calls_that_borrow_fill_a_slave_with_a_fifth_of_its_time(own, limit):
    scene = Scene()
    scene.use_cores(own, idle=4)
    says(scene.run(10, even(0.2)), limit, "More slaves")


def test_slaves_with_time_to_spare_come_before_new_ones():
    scene = Scene().run(10, even(0.05) | {2: [calls(0.5, home=2)]})
    says(scene, Limit.PLACEMENT, WONT, "slave-2 runs far more")


def test_calls_that_only_add_to_a_shared_slot_divide():
    paying = calls(0.5, slot=ENTRY, holder=TREASURY, is_sum=True)
    scene = Scene(slaves=1).run(10, {0: [paying]})
    says(scene, Limit.SLAVES, "More slaves, with more shards, would help")
    assert scene.report().contracts[0].slot.holder == TREASURY
    says(Scene().run(10, {shard: [paying] for shard in range(4)}), Limit.LENDER, "More slaves")


def test_nothing_helps_spread_calls_that_run_twice():
    tallies = {shard: [calls(0.4, home=shard, hindered=True)] for shard in range(4)}
    says(Scene().run(10, tallies), Limit.PREDICTION, WONT, "held up across shards")


@pytest.mark.parametrize("calm", [None, {}, {1: [calls(0.04, home=1, contract=POOL)]}])
def test_a_burst_is_judged_by_its_own_seconds(calm):
    scene = Scene().run(1, {})
    for seconds, tallies in ((25, calm), (3, {0: [calls(0.5, slot=COUNTER)]}), (25, calm)):
        if tallies is None:  # the chain makes no blocks
            scene.now_ms += 1_000 * seconds
        else:
            scene.run(seconds, tallies)
    says(scene, Limit.SLOT, WONT, "slot 6")
    assert 2_000 <= scene.report().busy_ms <= 4_000


def test_one_slow_epoch_is_no_burst():
    says(Scene().run(10, {}).run(0.25, {0: [calls(1.0)]}), Limit.NOTHING, WONT)


def test_a_slave_that_measures_nothing_is_named():
    scene = Scene(slaves=2)
    scene.minute = LastMinute(0)
    scene.minute.cores.record_use("slave-0", CoreUse(1, 4), scene.topology)
    says(scene.run(10, {}, payments=500), Limit.UNKNOWN, "This node can't say", "slave-1")


def test_slots_have_names():
    assert slot_name(TREASURY, b"") == f"the balance of 0x{TREASURY.hex()}"
    assert slot_name(ENTRY, b"") == f"slot 0xeeeeeeee… of 0x{COIN.hex()}"


def test_nothing_is_advised_while_a_shard_is_down():
    scene = Scene().run(30, even(0.5))
    scene.away = (2,)
    says(scene, Limit.UNKNOWN, "This node can't say", "slave-2")


def test_no_further_slave_is_advised_while_one_leads_no_shard():
    scene = Scene(slaves=5, shards=4).run(30, even(0.5))
    says(scene, Limit.PLACEMENT, f"{WONT} yet", "slave-4 leads no shard")
