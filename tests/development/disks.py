"""Databases in memory that note their writes."""

from typing import NamedTuple

from quarkparsec.primitives.store import MemoryStore


class Write(NamedTuple):
    place: object
    batch: dict
    is_synced: bool


class Recorded(MemoryStore):
    def __init__(self, place, writes, rows=None):
        super().__init__(rows)
        self._place, self._writes = place, writes

    def write(self, batch, *, sync):
        self._writes.append(Write(self._place, dict(batch), sync))
        super().write(batch, sync=sync)


class Disks:
    """Databases that note their writes. A new half begins as a durable copy of the whole."""

    def __init__(self, before=()):
        self.writes = []
        self.stores = {}
        for each in before:
            self._store(each.place).write(each.batch, sync=False)
        self.root = self._store("root")

    def shards(self, topology):
        count = topology.shard_count
        for shard in range(count):
            if shard not in self.stores:
                whole = self.stores.get(shard - count // 2) if count > 2 else None
                self._store(shard).write(
                    dict(whole.scan(b"", b"\xff")) if whole else {}, sync=True
                )
        return [self.stores[shard] for shard in range(count)]

    def _store(self, place):
        return self.stores.setdefault(place, Recorded(place, self.writes))

    def committed(self, sealed): ...

    def on_rollback(self, head, removed): ...
