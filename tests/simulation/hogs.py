"""Clients that use more than they pay for, and clients without money on chains where gas is free.

While greedy clients are active, the clocks that measure execution run fast. Their traffic is drawn separately, so it
doesn't change the rest of the run.
"""

from functools import cache
from random import Random
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.primitives.effects import STOPPED, Stopwatch
from quarkparsec.shard.candidate import HEAVY_GAS_MIN
from quarkparsec.types import ShardId, home_key, shard_of
from tests.simulation.restless import restless_of
from tests.simulation.traffic import Traffic
from tests.simulation.wallet import Wallet, wallets

ROW: Final = 3
"""Transactions of each greedy client, and of each client without money."""

RESTLESS_GAS: Final = 300_000

BEGGARS: Final = 2
"""Accounts without money in each shard, on a chain where gas is free."""


def with_hogs(traffic: Traffic, random: Random, for_each: int) -> Traffic:
    """In some runs, add a greedy client to each shard."""
    if random.random() < 0.7:
        return traffic
    to_send = dict(traffic.to_send)
    for shard, group in wallets(traffic.groups, for_each).items():
        hog = random.choice(group)
        row = to_send[hog.recipient]
        to_send[hog.recipient] = row + [
            _greedy(random, hog, len(row) + number, shard) for number in range(ROW)
        ]
    return traffic._replace(to_send=to_send, has_hogs=True)


def _greedy(random: Random, hog: Wallet, nonce: int, shard: int) -> Transaction:
    """A call that finishes only in a turn, with little gas or with enough to run for long."""
    if random.random() < 0.5:
        return hog.sign(nonce, restless_of(shard), gas_limit=RESTLESS_GAS)
    return hog.sign(nonce, restless_of(shard), gas_limit=HEAVY_GAS_MIN)


def with_beggars(traffic: Traffic, random: Random) -> Traffic:
    """Add transfers of nothing, at no fee, from accounts that don't exist."""
    to_send, beggars = dict(traffic.to_send), _beggars(traffic.groups)
    everybody = [*to_send, *(beggar.recipient for beggar in beggars)]
    for beggar in beggars:
        to_send[beggar.recipient] = [
            beggar.sign(nonce, random.choice(everybody), fee_cap=0, tip=0) for nonce in range(ROW)
        ]
    return traffic._replace(to_send=to_send)


@cache
def _beggars(groups: int) -> list[Wallet]:
    found: dict[ShardId, list[Wallet]] = {ShardId(shard): [] for shard in range(groups)}
    index = 0
    while min(map(len, found.values())) < BEGGARS:
        beggar = Wallet(f"beggar {index}")
        found[shard_of(home_key(beggar.recipient), groups)].append(beggar)
        index += 1
    return [beggar for group in found.values() for beggar in group[:BEGGARS]]


def fast_clock(random: Random) -> Stopwatch:
    """A clock by which most jobs take no time, and a few take far too long."""
    if random.random() < 0.7:
        return STOPPED
    steps = [0.0, BLOCK_TIME_MS / 3, BLOCK_TIME_MS, 8.0 * BLOCK_TIME_MS]
    now_ms = 0.0

    def look() -> float:
        nonlocal now_ms
        now_ms += random.choice(steps)
        return now_ms

    return Stopwatch(look, look)
