"""A master's last minute under a scripted load."""

from quarkparsec.root.load.advice import report_load
from quarkparsec.root.load.minute import LastMinute
from quarkparsec.root.topology import SlavePlace, first_topology
from quarkparsec.wire.load import CoreUse, Tally
from tests.root.two_shards import GENESIS

EPOCH_MS = 250
COIN, POOL, TREASURY = (bytes([number]) * 20 for number in (0xC0, 0xB0, 0x7E))
COUNTER = COIN + (6).to_bytes(32)


def calls(share, home=0, contract=COIN, slot=b"", holder=b"", hindered=False, is_sum=False):
    """The calls of one epoch whose runs take this share of it, at 250 µs each."""
    count = round(1_000 * share)
    return Tally(
        contract, slot, home, count, count * EPOCH_MS, count * hindered, holder, is_sum=is_sum
    )


class Scene:
    """Slaves on one host, which have reported that they rest."""

    def __init__(self, slaves=4, shards=None, idle=8.0, min_epoch_ms=0):
        places = tuple(SlavePlace(f"slave-{n}", "host", n) for n in range(slaves))
        self.topology = first_topology(places, shards or slaves)
        self.minute = LastMinute(min_epoch_ms)
        self.now_ms, self.away, self.spreads = 1_000_000, (), False
        self.rules = GENESIS.rules
        self.use_cores(0, idle)

    def use_cores(self, own, idle):
        for slave in self.topology.slaves:
            self.minute.cores.record_use(slave.name, CoreUse(own, idle), self.topology)

    def run(self, seconds, tallies, payments=0, epoch_ms=EPOCH_MS, fill=0):
        """Epochs, each with these tallies by shard and so many payments."""
        for _ in range(int(1_000 * seconds) // epoch_ms):
            self.now_ms += epoch_ms
            self.minute.add(self.now_ms, tallies)
            self.minute.committed(
                payments + sum(t.calls for ts in tallies.values() for t in ts), fill
            )
        return self

    def report(self):
        return report_load(
            self.minute, self.now_ms, self.topology, self.rules, self.away, spreads=self.spreads
        )
