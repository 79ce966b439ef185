"""The policy by which the leading master spreads a contract's storage by itself (`chain.live_spreading`).

That can't be undone, so all of this must hold in most seconds of a whole minute:

1. Transactions wait, and more gas wouldn't help: the blocks have some left, or the slave has no more time.
2. The contract's slave is busy, while other leading slaves have time, and cores on which to use it.
3. That slave changes far more words and accounts than the others do, most of them in contracts that can be spread.
4. The contract changes many different slots in each block (`shard.lanes.tallies`).
5. The calls would divide if the storage did (`root.load.divisibility`).

It never picks a contract that calls have lately walked (`state.walks`).

Dozens of tokens may share a slave, and each spreading changes the load, or outlasts it. So before each further one
that the same minute has shown, all of this must hold again, for some seconds.
"""

from collections import Counter, deque
from collections.abc import Container
from typing import Final

from quarkparsec.replication.placement.backlog import LASTING_SHARE, SATURATED_CORES
from quarkparsec.root.load.divisibility import PLAIN_GAIN, find_bottleneck
from quarkparsec.root.load.fullness import FULL_SHARE
from quarkparsec.root.load.gateways import PRESSED_CORES
from quarkparsec.root.load.minute import BUCKET_MS, WINDOW_MS, LastMinute, Period
from quarkparsec.root.topology import Topology
from quarkparsec.types import Address, Recipient, shard_of

LASTING_MS: Final = WINDOW_MS
"""How long a contract's storage must be the chain's bottleneck before it is spread."""

RECHECK_MS: Final = 5_000
"""How long it must be so again after another contract has been spread, if it had been for LASTING_MS before. The
samples of the first two seconds still include the end of that spreading."""

CORES_MIN: Final = 3
"""With fewer cores for all slaves, spreading costs more than it gains."""

SPARE_CORES_MIN: Final = 0.75
"""The free CPU time, in cores, that the other leading slaves must have in total."""

UNEVEN_CHANGES: Final = 2
"""A slave counts as a hotspot if it has so many times the other slaves' average of changes."""

CONTRACT_SHARE_MIN: Final = 1 / 128
"""A contract with a smaller share of its slave's changes stays plain. Dozens of tokens may share one slave."""


class SpreadingPolicy:
    """Watches the load under one leading master, and picks contracts whose storage to divide among all shards."""

    def __init__(self, minute: LastMinute, walked: Container[Recipient] = ()) -> None:
        self._minute: Final = minute
        self._walked: Final = walked
        self._samples: Final = deque[tuple[int, dict[Address, str]]]()
        """For each second, the contracts that have limited the chain, with their slaves."""
        self.chosen: Final[dict[Address, str]] = {}
        """The contracts that have limited the chain for a minute, with the reasons. The caller removes those that it
        begins."""

    @property
    def watched(self) -> tuple[Recipient, ...]:
        """The contracts that are chosen, or will be if the present load lasts."""
        found = self.chosen or (self._samples[-1][1] if self._samples else {})
        return tuple([contract.recipient for contract in found])

    def poll(
        self, now_ms: int, topology: Topology, exempt: Container[Recipient], *, has_backlog: bool
    ) -> Address | None:
        """Sample the load, and return the contract to spread now, if any: the busiest of `chosen` that still limits
        the chain.

        Contracts in `exempt` are never chosen. Call this at least once a second.
        """
        samples, lasting_ms = self._samples, RECHECK_MS if self.chosen else LASTING_MS
        if samples and now_ms < samples[-1][0] + BUCKET_MS:
            return None
        limiting = self._limiting(topology, exempt) if has_backlog else {}
        # After a gap, a few samples would stand for the whole time.
        if samples and now_ms > samples[-1][0] + LASTING_MS / 2:
            samples.clear()
            self.chosen.clear()
        samples.append((now_ms, limiting))
        while len(samples) > 1 and samples[1][0] <= now_ms - lasting_ms:
            samples.popleft()
        if samples[0][0] > now_ms - lasting_ms:
            return None
        counts = Counter([contract for _, found in samples for contract in found])
        lasting = {
            contract for contract in counts if counts[contract] >= LASTING_SHARE * len(samples)
        }
        if self.chosen:
            for contract in self.chosen.keys() - lasting:
                del self.chosen[contract]
        elif samples[0][1]:
            for contract in filter(lasting.__contains__, limiting):
                self.chosen[contract] = (
                    f"storing its slots has held up {limiting[contract]} for a minute, while transactions waited "
                    "and other slaves had time"
                )
        return next(filter(self.chosen.__contains__, limiting), None)

    def forget_load(self) -> None:
        """Discard the samples, because they no longer reflect the chain's load."""
        self._samples.clear()

    def _limiting(self, topology: Topology, exempt: Container[Recipient]) -> dict[Address, str]:
        """Return the contracts whose storage limits the chain now, with their slaves."""
        load = self._minute.latest()
        is_full = load.fill >= FULL_SHARE * load.epochs
        if find_bottleneck(load, PLAIN_GAIN, is_spread=True):
            return {}
        return {
            contract: slave
            for slave in self._overloaded_slaves(
                topology, SATURATED_CORES if is_full else PRESSED_CORES
            )
            for contract in _hot_contracts(slave, load, topology, exempt, self._walked)
        }

    def _overloaded_slaves(self, topology: Topology, use_min: float) -> list[str]:
        """Return the slaves that use at least `use_min` of a core, while other leading slaves have time to spare."""
        cores = self._minute.cores
        if (
            cores.sample.total < CORES_MIN
            or cores.sample.idle < SPARE_CORES_MIN
            or cores.silent(topology)
        ):
            return []
        uses = {slave: cores.used_by(slave) for slave in topology.holders}
        used = sum(uses.values())
        return [
            slave
            for slave, use in uses.items()
            if use >= use_min and use * len(uses) - used >= SPARE_CORES_MIN
        ]


def _hot_contracts(
    slave: str, load: Period, topology: Topology, *barred: Container[Recipient]
) -> list[Address]:
    """Return the contracts on `slave` whose storage is worth dividing among all shards, the busiest first.

    There are none unless the slave changes far more state than the other slaves do, and contracts that each change
    many slots account for at least half of that. Contracts in any of `barred` don't count.
    """
    holders, changes = topology.holders, Counter[str]()
    for shard_id, count in load.changes.items():
        changes[holders[shard_id]] += count
    own = changes.pop(slave, 0)
    words = {
        contract: count
        for contract, count in load.changed_words.most_common()
        if holders[shard_of(contract.shard_key, len(holders))] == slave
        and count >= CONTRACT_SHARE_MIN * own
        and not any(contract.recipient in some for some in barred)
    }
    is_uneven = own * (len({*holders}) - 1) >= UNEVEN_CHANGES * changes.total()
    return [*words] if is_uneven and 2 * sum(words.values()) >= own else []
