"""Simulates the epochs of a large cluster under full load, barrier by barrier. `assumptions` says how."""

from __future__ import annotations

import random
from bisect import bisect
from collections.abc import Iterator, Sequence
from enum import StrEnum
from statistics import fmean
from typing import Final, NamedTuple

from benchmarks.scale.costs import EpochCosts, MeasuredCosts, TransferCosts
from quarkparsec.limits import BLOCK_CANDIDATES_MAX, BLOCK_GAS_MAX, BLOCK_TIME_MS, SHARDS_MAX
from quarkparsec.shard.lanes.block_time import LATER_LANE_TIME_MS
from quarkparsec.shard.lanes.tickets.batcher import BATCH_MAX

HOSTS: Final = (1, 2, 4, 8, 16, 32, 64, 128)
CORES: Final = 8
SHARD_COUNTS: Final = tuple(2**power for power in range(2, SHARDS_MAX.bit_length()))
"""The numbers of shards that are modelled, from those of a new cluster on. With a single shard, all senders would be
beside every token."""
EPOCHS: Final = 200
GAS_TARGET: Final = BLOCK_GAS_MAX // 2
"""Above this, the base fee rises without end."""

TICKET_TRIPS: Final = 3
"""Lock, prepare and commit."""

JITTER: Final = 0.1
STRAGGLER_FACTOR: Final = 2
PARSEC_HOSTS: Final = 128
PARSEC_PER_S: Final = 118_000
"""Lovejoy et al., "PARSEC: Executing Smart Contracts in Parallel", 2023: ERC-20 transfers without conflicts."""


class TokenUse(StrEnum):
    """Which tokens people pay with."""

    PER_SHARD = "a token per shard"
    LUA = "one Lua token"
    SPREAD = "one spread Solidity token"
    SOLIDITY = "one Solidity token"


class AssumedWorld(NamedTuple):
    """What one machine can't measure."""

    latency_ms: float
    sync_ms: float
    straggler_percent: float


class Prediction(NamedTuple):
    """What a cluster achieves."""

    per_s: float
    shards: int
    gateways: int
    epoch_s: float
    busy: dict[str, float]
    """The share of the time in which the master, a gateway and the busiest slave work."""
    limit: str


class _Barrier(NamedTuple):
    """The master gives an order to every shard, and waits for all answers."""

    master_s: float
    """Per shard, half of it for the order."""
    work_s: Sequence[float]
    waiting_ms: float = 0.0


class _FullEpoch(NamedTuple):
    transactions: float
    gateway_s: float
    """Per transaction."""
    barriers: list[_Barrier]


def assumptions(world: AssumedWorld) -> list[str]:
    """Everything that the results depend on, apart from the measured costs."""
    return [
        f"Each host has {CORES} cores like this machine's. The master, each gateway and each slave use one core.",
        f"Each slave has one shard. The best numbers of gateways and shards (from {SHARD_COUNTS[0]}) are chosen.",
        "There is one replica, the state is small, nothing fails, and bandwidth is free.",
        "Costs grow in proportion to transactions, shards and messages, far beyond the measured sizes.",
        "A shard with its own slave costs the master no more than one that shares a slave, as measured.",
        "The load is even, and gateways get batches for few shards. Nobody asks for receipts.",
        f"A block has at most {GAS_TARGET:,} gas, the target of the largest gas limit.",
        f"Lane 1 has {BLOCK_TIME_MS} ms, lane 2 {LATER_LANE_TIME_MS} ms. All CPU time of a transfer counts there.",
        "Epochs don't overlap, and each opens at once. Every barrier waits for the slowest shard.",
        "The master handles one message at a time. Telling a gateway of a block costs it a message.",
        "With the Lua token, payees are anywhere: each shard sends credits to all others in lane 3.",
        "With one Solidity token, spread or not, every transfer pays a new account.",
        "With the unspread token, each shard sends calls to the token's shard in lane 2, without conflicts.",
        "With the spread token, each batch locks, prepares and commits in every shard that has one of its slots, "
        "without conflicts. That is counted on top of the measured messages.",
        f"A message travels {world.latency_ms:g} ms. A sync takes {world.sync_ms:g} ms.",
        f"A shard's work varies by {JITTER:.0%}. In {world.straggler_percent:g}% of its steps, "
        f"it takes {STRAGGLER_FACTOR} times as long.",
    ]


def predict(use: TokenUse, costs: MeasuredCosts, world: AssumedWorld) -> dict[int, Prediction]:
    """The best cluster for each number of hosts."""
    shapes = [shape for shards in SHARD_COUNTS for shape in _shapes(use, shards, costs, world)]
    best = {}
    for hosts in HOSTS:
        fitting = [each for each in shapes if 1 + each.shards + each.gateways <= hosts * CORES]
        top = max(fitting, key=lambda each: each.per_s)
        lacks_gateways = (
            top.busy["gateways"] >= 1 and 1 + top.shards + top.gateways == hosts * CORES
        )
        best[hosts] = top._replace(limit="gateways") if lacks_gateways else top
    return best


def per_busiest_s(use: TokenUse, shards: int, costs: MeasuredCosts, world: AssumedWorld) -> float:
    """The transfers for each CPU-second of the busiest slave. Unlike a rate, one machine can measure this."""
    full = _full_epoch(use, shards, costs, world)
    return full.transactions / sum(each.work_s[0] for each in full.barriers)


def _shapes(
    use: TokenUse, shards: int, costs: MeasuredCosts, world: AssumedWorld
) -> Iterator[Prediction]:
    """Clusters with more and more gateways, until those can fill the blocks."""
    fixed, full = costs.epoch, _full_epoch(use, shards, costs, world)
    chance = random.Random(shards)  # noqa: S311 - the same stragglers every time
    barriers_s = fmean(
        sum(_pass(each, world, chance) for each in full.barriers) for _ in range(EPOCHS)
    )
    orders_s = shards * sum(each.master_s for each in full.barriers)
    slave_s = sum(each.work_s[0] for each in full.barriers)
    for gateways in range(1, HOSTS[-1] * CORES):
        root_s = fixed.master.base + gateways * fixed.exchange / 2
        gateway_s = fixed.gateway.at(shards) + full.transactions * full.gateway_s / gateways
        epoch_s = max(gateway_s, barriers_s + root_s + world.sync_ms / 1_000)
        spent = {"master": root_s + orders_s, "gateways": gateway_s, "slaves": slave_s}
        busy = {name: each / epoch_s for name, each in spent.items()}
        yield Prediction(
            full.transactions / epoch_s, shards, gateways, epoch_s, busy, _limit(use, shards, busy)
        )
        if gateway_s < epoch_s:
            return


def _limit(use: TokenUse, shards: int, busy: dict[str, float]) -> str:
    """What saturates first if there are cores for enough gateways."""
    if busy["master"] > busy["slaves"]:
        return "master"
    if use is TokenUse.SOLIDITY:
        return "token's slave"
    return f"{SHARDS_MAX} shards" if shards == SHARDS_MAX else "slaves"


def _full_epoch(
    use: TokenUse, shards: int, costs: MeasuredCosts, world: AssumedWorld
) -> _FullEpoch:
    if use is TokenUse.SOLIDITY:
        return _epoch_of_one_token(shards, costs.epoch, costs.unspread, world)
    if use is TokenUse.SPREAD:
        return _epoch_of_spread_token(shards, costs.epoch, costs.spread, world)
    fixed, each = costs.epoch, costs.lua if use is TokenUse.LUA else costs.in_shard
    count = _fitting(GAS_TARGET / each.gas, each.home, BLOCK_TIME_MS)
    lanes = []
    if use is TokenUse.LUA:
        reached = (shards - 1) * (1 - (1 - 1 / shards) ** count)
        work_s = [fixed.lane_shard + reached * fixed.exchange] * shards
        lanes.append(_Barrier(fixed.lane_master, work_s, 2 * world.latency_ms))
    barriers = _barriers([count * each.home] * shards, lanes, fixed, world)
    return _FullEpoch(count * shards, each.gateway, barriers)


def _epoch_of_one_token(
    shards: int, fixed: EpochCosts, each: TransferCosts, world: AssumedWorld
) -> _FullEpoch:
    """Every shard has as many senders, and the block of the first has to take all their calls."""
    others, own_s = shards - 1, each.home + each.token
    count = _fitting(GAS_TARGET / (shards * each.gas), own_s, BLOCK_TIME_MS)
    count = _fitting(count, max(each.home, others * each.token), LATER_LANE_TIME_MS)
    trips = -(-count // BATCH_MAX)
    messages_s = trips * fixed.exchange / 2
    token_s = fixed.lane_shard + others * (count * each.token + messages_s)
    home_s = fixed.lane_shard + count * each.home + messages_s
    lanes = [
        _Barrier(fixed.lane_master, [token_s, *[home_s] * others], 2 * trips * world.latency_ms),
        _Barrier(fixed.lane_master, [fixed.lane_shard] * shards),
    ]
    barriers = _barriers([count * own_s, *[0.0] * others], lanes, fixed, world)
    return _FullEpoch(count * shards, each.gateway, barriers)


def _epoch_of_spread_token(
    shards: int, fixed: EpochCosts, each: TransferCosts, world: AssumedWorld
) -> _FullEpoch:
    """Every shard executes its senders' calls in lane 2, and lends slots to all others."""

    def lane_s(count: int) -> float:
        batches = -(-count // BATCH_MAX)
        reached: float = (shards - 1) * (1 - (1 - 1 / shards) ** (2 * count / batches))
        return count * each.home + TICKET_TRIPS * batches * reached * fixed.exchange

    counts = range(1, int(GAS_TARGET / each.gas) + 1)
    count = max(1, bisect(counts, LATER_LANE_TIME_MS / 1_000, key=lane_s))
    waiting_ms = 2 * TICKET_TRIPS * -(-count // BATCH_MAX) * world.latency_ms
    lane = _Barrier(fixed.lane_master, [fixed.lane_shard + lane_s(count)] * shards, waiting_ms)
    return _FullEpoch(
        count * shards, each.gateway, _barriers([0.0] * shards, [lane], fixed, world)
    )


def _fitting(count: float, each_s: float, budget_ms: int) -> float:
    """How many of so many transactions a lane can take."""
    count = min(count, BLOCK_CANDIDATES_MAX)
    return count / max(1.0, count * each_s * 1_000 / budget_ms)


def _barriers(
    first_lane_s: Sequence[float],
    lanes: Sequence[_Barrier],
    fixed: EpochCosts,
    world: AssumedWorld,
) -> list[_Barrier]:
    """Open, the lanes 2 and 3, Seal and Commit. The three that every epoch has share its fixed costs."""
    plain = _Barrier(fixed.master.per_shard / 3, [fixed.shard / 3] * len(first_lane_s))
    opening = plain._replace(work_s=[fixed.shard / 3 + each for each in first_lane_s])
    return [opening, *lanes, plain._replace(waiting_ms=world.sync_ms), plain]


def _pass(barrier: _Barrier, world: AssumedWorld, chance: random.Random) -> float:
    """The seconds from the first order until the master has read the last answer."""
    message_s, waiting_s = (
        barrier.master_s / 2,
        (2 * world.latency_ms + barrier.waiting_ms) / 1_000,
    )
    now, answers = 0.0, []
    for work_s in barrier.work_s:
        now += message_s
        slowness = STRAGGLER_FACTOR if 100 * chance.random() < world.straggler_percent else 1
        answers.append(now + waiting_s + work_s * slowness * chance.lognormvariate(0, JITTER))
    for arrival in sorted(answers):
        now = max(now, arrival) + message_s
    return now
