"""Load statistics: a sliding one-minute window of the shards' call counts, with one bounded bucket for each
second, and the slaves' and gateways' use of cores."""

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from quarkparsec.root.load.gateways import SaturatedGateways
from quarkparsec.root.topology import Topology
from quarkparsec.shard.lanes.tallies import CONTRACTS_MAX, SLOTS_MAX
from quarkparsec.types import Address, ShardId
from quarkparsec.wire.load import (
    OTHER_CONTRACTS,
    BusyContract,
    BusySlot,
    CoreUse,
    StorageTally,
    Tally,
)

WINDOW_MS: Final = 60_000
"""Long enough to start a load in one terminal, and to ask in another after it has ended."""

BUCKET_MS: Final = 1_000
"""The time that one bucket covers: short enough to tell a burst from the quiet time around it."""

BURST_MS_MIN: Final = 2_000
"""A load is judged over at least this time, so that one slow call or one pause of a slave decides nothing."""

PAYMENT_US: Final = 150
"""The time assumed for a payment, since only calls are timed. It weighs payments against calls."""

_EPOCH_PER_RUNS: Final = 3
"""A busy epoch takes up to this many times as long as its busiest shard spends executing calls."""


@dataclass(slots=True)
class ContractSums:
    """The totals of the calls of one contract."""

    calls: int = 0
    hindered: int = 0
    """How many of the calls had to run again."""
    time_us: int = 0
    away_us: int = 0
    """The time of the calls that ran outside their home shard."""
    shards: int = 0
    """A bit mask of the shards that ran any of the calls."""
    lone_us: int = 0
    """The time of the calls without a shared slot whose block had no such call from another sender, unless they can
    run by sums."""

    def add(self, other: ContractSums) -> None:
        """Count further calls."""
        self.calls += other.calls
        self.hindered += other.hindered
        self.time_us += other.time_us
        self.away_us += other.away_us
        self.lone_us += other.lone_us
        self.shards |= other.shards


@dataclass(slots=True)
class Period:
    """The load statistics of some epochs, added up."""

    span_ms: int = 0
    epochs: int = 0
    transactions: int = 0
    fill: float = 0
    """The sum, over the root blocks, of the share of the gas limit that each has used."""
    contracts: defaultdict[bytes, ContractSums] = field(
        default_factory=lambda: defaultdict(ContractSums)
    )
    slots_us: Counter[tuple[bytes, bytes]] = field(default_factory=Counter)
    """The calls' time, by the contract that they entered and the slot that they share with other senders."""
    serial_us: Counter[bytes] = field(default_factory=Counter)
    """The time of the calls that must run one after another, by the shared slot on which they depend."""
    holders: dict[bytes, bytes] = field(default_factory=dict)
    """For each shared slot that is an entry of a mapping, the address that is its key."""
    ran_us: Counter[ShardId] = field(default_factory=Counter)
    """The calls' time, by the shard that ran them."""
    home_us: Counter[ShardId] = field(default_factory=Counter)
    """The calls' time, by their home (the shard of their shared slot or main contract), wherever they ran."""
    lent_us: Counter[ShardId] = field(default_factory=Counter)
    """The time of the calls that ran outside their home, by home."""
    fills: defaultdict[ShardId, float] = field(default_factory=lambda: defaultdict(float))
    """For each shard, how many blocks the gas of its calls would fill."""
    cores: list[CoreSample] = field(default_factory=list)
    """A sample for each second."""
    changes: Counter[ShardId] = field(default_factory=Counter)
    """The accounts and words that each shard's blocks have changed."""
    changed_words: Counter[Address] = field(default_factory=Counter)
    """The changed storage words of each contract whose slots could be spread over the shards."""

    @property
    def calls(self) -> int:
        return sum(sums.calls for sums in self.contracts.values())

    @property
    def payments(self) -> int:
        """The number of transactions that weren't calls. It may be too low, because calls of aborted epochs are
        counted, too."""
        return max(0, self.transactions - self.calls)

    @property
    def time_us(self) -> int:
        return self.ran_us.total()

    def hottest_slot(self) -> tuple[bytes, int]:
        """Return the shared slot that has serialized the most execution time, whichever contract the calls entered,
        and that time; (b"", 0) if there is none."""
        return self.serial_us.most_common(1)[0] if self.serial_us.total() else (b"", 0)

    def count(self, shard_id: ShardId, tally: Tally) -> None:
        """Add `tally`, the statistics of some similar calls that shard `shard_id` has run."""
        time_us, away_us = tally.time_us, tally.time_us * (shard_id != tally.home)
        lone_us = time_us * (tally.is_lone and not (tally.slot or tally.is_sum))
        self.contracts[tally.contract].add(
            ContractSums(tally.calls, tally.hindered, time_us, away_us, 1 << shard_id, lone_us)
        )
        self.ran_us[shard_id] += time_us
        self.home_us[tally.home] += time_us
        self.lent_us[tally.home] += away_us
        self.fills[shard_id] += tally.fill
        if tally.slot:
            self.slots_us[tally.contract, tally.slot] += time_us
            self.serial_us[tally.slot] += time_us * (not tally.is_sum)
        if tally.holder:
            self.holders[tally.slot] = tally.holder

    def add(self, other: Period) -> None:
        """Count the epochs of another period."""
        self.span_ms += other.span_ms
        self.epochs += other.epochs
        self.transactions += other.transactions
        self.fill += other.fill
        for contract, sums in other.contracts.items():
            self.contracts[contract].add(sums)
        self.slots_us.update(other.slots_us)
        self.serial_us.update(other.serial_us)
        self.holders.update(other.holders)
        self.ran_us.update(other.ran_us)
        self.home_us.update(other.home_us)
        self.lent_us.update(other.lent_us)
        for shard_id, fill in other.fills.items():
            self.fills[shard_id] += fill
        self.cores += other.cores
        self.changes.update(other.changes)
        self.changed_words.update(other.changed_words)

    def trim(self, contracts_max: int, slots_max: int) -> None:
        """Keep only the `contracts_max` busiest contracts and the `slots_max` busiest slots. The other contracts are
        merged into OTHER_CONTRACTS, so the total time stays the same."""
        if len(self.contracts) <= contracts_max and len(self.slots_us) <= slots_max:
            return
        for contract in self._named()[contracts_max:]:
            self.contracts[OTHER_CONTRACTS].add(self.contracts.pop(contract))
        slots_us = Counter[tuple[bytes, bytes]]()
        for (contract, slot), time_us in self.slots_us.items():
            slots_us[contract if contract in self.contracts else OTHER_CONTRACTS, slot] += time_us
        self.slots_us = Counter(dict(slots_us.most_common(slots_max)))
        self.serial_us = Counter(dict(self.serial_us.most_common(slots_max)))
        self.holders = {
            slot: self.holders[slot] for _, slot in self.slots_us if slot in self.holders
        }

    def rows(self) -> tuple[BusyContract, ...]:
        """Return each contract with its hottest slot: the busiest first, and the other contracts last."""
        hottest: dict[bytes, BusySlot] = {}
        for (contract, slot), time_us in self.slots_us.most_common():
            hottest.setdefault(contract, BusySlot(slot, self.holders.get(slot, b""), time_us))
        rows = []
        for contract in [*self._named(), *self.contracts.keys() & {OTHER_CONTRACTS}]:
            sums, hot = self.contracts[contract], hottest.get(contract)
            shards = [
                ShardId(shard_id)
                for shard_id in sorted(self.ran_us)
                if sums.shards >> shard_id & 1
            ]
            rows.append(BusyContract(contract, sums.calls, sums.time_us, tuple(shards), hot))
        return tuple(rows)

    def _named(self) -> list[bytes]:
        named = self.contracts.keys() - {OTHER_CONTRACTS}
        return sorted(named, key=lambda contract: (-self.contracts[contract].time_us, contract))


class LastMinute:
    """The load that the shards have reported to this master in the last minute."""

    def __init__(self, min_epoch_ms: int) -> None:
        self.cores: Final = Cores()
        self.gateways: Final = SaturatedGateways(WINDOW_MS)
        self._pause_ms: Final = max(BUCKET_MS, min_epoch_ms)
        self._last_epoch_ms: int | None = None
        self._gas_limit = 0
        self._buckets: Final = deque[tuple[int, Period]](maxlen=WINDOW_MS // BUCKET_MS)
        """The buckets, oldest first, each with the time of its first epoch."""

    def add(self, now_ms: int, tallies: Mapping[ShardId, Iterable[Tally]]) -> None:
        """Count the calls of an epoch whose lanes end now."""
        if not self._buckets or now_ms >= self._buckets[-1][0] + BUCKET_MS:
            self._buckets.append((now_ms, Period()))
        bucket, longest_us = self._buckets[-1][1], 0
        for shard_id, shard_tallies in tallies.items():
            before_us = bucket.ran_us[shard_id]
            for tally in shard_tallies:
                bucket.count(shard_id, tally)
            longest_us = max(longest_us, bucket.ran_us[shard_id] - before_us)
        # An epoch covers the time since the previous one, but not a long idle time before it.
        span_ms = max(self._pause_ms, _EPOCH_PER_RUNS * longest_us // 1_000)
        if self._last_epoch_ms is not None:
            span_ms = min(span_ms, now_ms - self._last_epoch_ms)
        bucket.span_ms += span_ms
        bucket.epochs += 1
        bucket.cores = [self.cores.sample]
        bucket.trim(CONTRACTS_MAX, SLOTS_MAX)
        self._last_epoch_ms = now_ms

    def add_storage(self, shard_id: ShardId, tally: StorageTally) -> None:
        """Count what a shard has changed in the epoch that was added last."""
        bucket = self._buckets[-1][1]
        bucket.changes[shard_id] += tally.changes
        bucket.changed_words.update(
            {Address(contract, key): words for contract, key, words in tally.contracts}
        )

    def committed(self, transactions: int, fill: float = 0) -> None:
        """Record that the last epoch's block has `transactions` calls and payments, which use the share `fill` of
        its gas."""
        if self._buckets:
            self._buckets[-1][1].transactions += transactions
            self._buckets[-1][1].fill += fill

    def use_gas_limit(self, gas_limit: int) -> None:
        """Rescale the recorded block fill to `gas_limit`, the next block's limit, so that past blocks stop counting
        as full once the limit is raised."""
        if self._gas_limit not in (0, gas_limit):
            for _, bucket in self._buckets:
                bucket.fill *= self._gas_limit / gas_limit
                for shard_id in bucket.fills:
                    bucket.fills[shard_id] *= self._gas_limit / gas_limit
        self._gas_limit = gas_limit

    def whole(self, now_ms: int) -> Period:
        """Return the statistics of the whole last minute."""
        return _summed(self._recent(now_ms))

    def latest(self) -> Period:
        """Return the statistics of the last three buckets. The newest may have only just begun."""
        return _summed([period for _, period in self._buckets][-3:])

    def busiest(self, now_ms: int) -> Period:
        """Return the statistics of the minute's busy seconds: the peak, of at least BURST_MS_MIN, and all seconds
        with at least half of its load."""
        ranked = sorted(self._recent(now_ms), key=_intensity, reverse=True)
        busy = Period()
        while ranked and busy.span_ms < BURST_MS_MIN:
            busy.add(ranked.pop(0))
        busy.span_ms = max(busy.span_ms, BURST_MS_MIN)
        least = _intensity(busy) / 2
        return _summed([busy, *(period for period in ranked if _intensity(period) >= least)])

    def _recent(self, now_ms: int) -> list[Period]:
        return [period for began_ms, period in self._buckets if began_ms > now_ms - WINDOW_MS]


def _intensity(period: Period) -> float:
    return (period.time_us + PAYMENT_US * period.payments) / max(1, period.span_ms)


def _summed(periods: Iterable[Period]) -> Period:
    total = Period()
    for period in periods:
        total.add(period)
    return total


class CoreSample(NamedTuple):
    """The CPU use of a cluster's slaves at one moment, in cores."""

    busiest: float = 0
    """The cores that the busiest slave uses."""
    idle: float = 0
    total: float = 0
    """The idle cores, plus those that all slaves use."""


class Cores:
    """The cores available to the slaves, by their last reports: those that they use, and the idle ones of their
    hosts. A slave that hasn't reported counts as having none."""

    def __init__(self) -> None:
        self._uses: Final[dict[str, CoreUse]] = {}
        self.sample = CoreSample()

    def record_use(self, slave: str, use: CoreUse, topology: Topology) -> None:
        """Record the CPU `use` that `slave` reports, forget slaves that have left `topology`, and update `sample`."""
        self._uses[slave] = use
        for name in self._uses.keys() - {slave.name for slave in topology.slaves}:
            del self._uses[name]
        used, total = [reported.own for reported in self._uses.values()], self.total(topology)
        self.sample = CoreSample(max(used, default=0), total - sum(used), total)

    def used_by(self, slave: str) -> float:
        """Return the cores that `slave` used by its last report. It must have reported."""
        return self._uses[slave].own

    def silent(self, topology: Topology) -> list[str]:
        """Return the slaves that lead shards, but haven't reported."""
        return sorted(set(topology.holders) - self._uses.keys())

    def total(self, topology: Topology) -> float:
        """Return the cores available to slaves on all hosts: those that the slaves use, plus the idle ones."""
        return sum(map(self._on_host, topology.hosts()))

    def _on_host(self, slaves: tuple[str, ...]) -> float:
        """Return the cores that the `slaves` of one host use, plus the idle ones that their quotas let them have.

        Slaves under one quota share its rest. Their reports are of different moments, so the least one counts.
        """
        uses = [self._uses[slave] for slave in slaves if slave in self._uses]
        unused = min((use.idle if use.unused is None else use.unused for use in uses), default=0)
        left: dict[int, float] = {}
        for use in uses:
            left[use.quota] = min(use.idle, left.get(use.quota, use.idle))
        return sum(use.own for use in uses) + min(unused, sum(left.values()))
