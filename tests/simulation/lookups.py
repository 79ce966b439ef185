"""Clients look up transactions while shards crash, split and move. A committed transaction is always found.

The gateway's search is the real one. The shards are spread over slaves and sometimes move. Here a move changes only
the topology, and the slaves and the gateway learn of it at different times. They learn of a split before the shards
do, because the master tells them first. A slave answers as in `cluster/slave/process.py`.

Activities are generators that yield the milliseconds until their next step.
"""

from collections.abc import Generator, Mapping
from random import Random
from typing import TYPE_CHECKING, Any, Final

from quarkparsec.errors import Elsewhere, QuarkparsecError, Unavailable
from quarkparsec.jsonrpc.gateway.search import (
    HOW_FAR,
    WHERE,
    Answered,
    AskSlaves,
    Begin,
    Effect,
    Found,
    Nowhere,
    Pause,
    Search,
    SearchKind,
    SlaveResponse,
)
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS
from quarkparsec.root.topology import Move, SlavePlace, Topology, first_topology
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.states import Absent, Joining, Replaying
from quarkparsec.shard.transaction_status import status_of
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.queries import FoundTransaction
from quarkparsec.wire.root_queries import Hurry
from tests.serializability.violation import require

if TYPE_CHECKING:
    from tests.simulation.world import World

SLAVES: Final = tuple(SlavePlace(f"slave-{n}", "127.0.0.1", 7001 + n) for n in range(3))
GATEWAY: Final = "gateway"

LOOK_MS: Final = 50
"""How often a slave checks whether a shard has applied the requested epoch."""

STEP_MS_MAX: Final = 10
"""The longest pause between two shards of a slave, or between two slaves."""

WATCH_MS_MAX: Final = 300
"""The longest time until a slave or the gateway learns of a move."""


class Lookups:
    """All searches of one run."""

    def __init__(self, world: World, random: Random) -> None:
        self._world: Final = world
        self._random: Final = random
        self.found = 0
        """How many searches have found their transaction."""
        self._interval_ms: Final = random.choice((200, 2_000))
        self._move_interval_ms: Final = random.choice((100, 1_000))
        self._topology = first_topology(SLAVES, world.genesis.shard_count)
        self._heard: Final = dict.fromkeys(
            (GATEWAY, *(each.name for each in SLAVES)), self._topology
        )
        """Name → the latest topology that this process knows."""

    def load(self) -> None:
        """Keep looking up transactions and moving shards."""
        self._go_on(self._look_around())
        self._go_on(self._move_around())

    def _go_on(self, activity: Generator[int, None, Any]) -> None:
        pause_ms = next(activity, None)
        if pause_ms is not None:
            self._world.watch(self._world.now_ms + pause_ms, lambda: self._go_on(activity))

    def committed(self) -> None:
        """A root block is durable, but not every shard has applied it: look up its transactions."""
        checker = self._world.checker
        for transaction in self._world.clients.transactions:
            if checker.committed.get(transaction.hash) == checker.roots[-1].number:
                self._go_on(self._look_soon(transaction.hash))

    def _look_soon(self, transaction_hash: Hash32) -> Generator[int]:
        yield self._random.randint(0, self._world.faults.delay_ms_max)
        yield from self._look_for(transaction_hash)

    def _look_around(self) -> Generator[int]:
        hashes = [each.hash for each in self._world.clients.transactions]
        while True:
            yield self._random.randint(1, self._interval_ms)
            yield from self._look_for(self._random.choice(hashes))

    def _move_around(self) -> Generator[int]:
        while True:
            yield self._random.randint(1, self._move_interval_ms)
            self._follow_splits()
            shard_id = ShardId(self._random.randrange(self._topology.shard_count))
            others = [each.name for each in SLAVES if each.name != self._topology.holder(shard_id)]
            move = Move(shard_id, self._random.choice(others))
            self.move(move, {name: self._random.randint(0, WATCH_MS_MAX) for name in self._heard})

    def move(self, move: Move, late_ms: Mapping[str, int]) -> None:
        """Move a shard. `late_ms`: the processes that learn of it later, and by how much."""
        self._topology = self._topology.moved(move)
        for name in self._heard:
            self._go_on(self._hear(name, self._topology, late_ms.get(name, 0)))

    def _hear(self, name: str, topology: Topology, late_ms: int) -> Generator[int]:
        yield late_ms
        if topology.version > self._heard[name].version:
            self._heard[name] = topology

    def _follow_splits(self) -> None:
        self._world.checker.follow_roots()
        while self._topology.shard_count < self._world.checker.roots[-1].shard_count:
            self._topology = self._topology.divided()
            self._heard.update(dict.fromkeys(self._heard, self._topology))

    # --- the gateway

    def find(self, transaction_hash: Hash32) -> None:
        """Begin a search for a transaction."""
        self._go_on(self._look_for(transaction_hash, WHERE))

    def _look_for(self, transaction_hash: Hash32, query: Any = None) -> Generator[int]:
        """Search as the gateway's `find` and `find_status` do."""
        self._follow_splits()
        self._world.master.step(Hurry())
        query = query or self._random.choice((WHERE, HOW_FAR))
        checker = self._world.checker
        head = 0 if query is WHERE else checker.roots[-1].number
        was_committed = transaction_hash in checker.committed
        end = yield from self._search(query, transaction_hash, head)
        self.found += isinstance(end, Found)
        if was_committed:
            require(not isinstance(end, Nowhere), "a committed transaction is unknown")

    def _search(
        self, query: SearchKind[Any], transaction_hash: Hash32, epoch: int
    ) -> Generator[int, None, Effect[Any]]:
        search = Search(query, epoch, self._world.clients.keys_of(transaction_hash))
        effect = search.step(Begin(self._heard[GATEWAY]))
        while isinstance(effect, AskSlaves | Pause):
            if isinstance(effect, AskSlaves):
                outcomes = yield from self._ask(query, transaction_hash, effect)
                effect = search.step(Answered(outcomes))
            else:
                yield effect.duration_ms
                effect = search.step(Begin(self._heard[GATEWAY]))
        return effect

    def _ask(
        self, query: SearchKind[Any], transaction_hash: Hash32, ask: AskSlaves
    ) -> Generator[int, None, list[SlaveResponse[Any] | QuarkparsecError]]:
        """Ask the slaves one after another, in random order."""
        outcomes: dict[str, SlaveResponse[Any] | QuarkparsecError] = {}
        for name in self._random.sample(ask.slaves, len(ask.slaves)):
            yield self._random.randint(0, STEP_MS_MAX)
            try:
                outcomes[name] = yield from self._answer(name, query, transaction_hash, ask.epoch)
            except Unavailable as error:
                outcomes[name] = error
        return [outcomes[name] for name in ask.slaves]

    # --- a slave

    def _answer(
        self, name: str, query: SearchKind[Any], transaction_hash: Hash32, epoch: int
    ) -> Generator[int, None, SlaveResponse[Any]]:
        version, heads, seen, found = (
            self._heard[name].version,
            list[int](),
            set[ShardId](),
            None,
        )
        is_away = False
        while remaining := set(self._heard[name].shards_of(name)) - seen:
            shard_id = min(remaining)
            seen.add(shard_id)
            machine = yield from self._ready(shard_id, epoch)
            if machine is None:
                is_away = True
                continue
            blocks = BlockStore(self._world.shards[shard_id].disk)
            look = _find if query is WHERE else status_of
            found = query.best((found, look(machine, blocks, transaction_hash)))
            heads.append(self._world.shards[shard_id].dormancy.complete_until)
            if found is not None and query.is_final(found):
                break
            yield self._random.randint(0, STEP_MS_MAX)
        else:
            if is_away:
                raise Unavailable("a shard is away")
        if found is None and self._heard[name].version != version:
            raise Elsewhere("shards have moved during the search")
        lowest, highest = min(heads, default=epoch), max(heads, default=epoch)
        return query.response(found, lowest, highest, version)  # type: ignore[call-arg]

    def _ready(self, shard_id: ShardId, epoch: int) -> Generator[int, None, ShardMachine | None]:
        """The shard, once it has applied the epoch and sees all its blocks; None if that takes too long."""
        for _ in range(CATCH_UP_TIMEOUT_MS // LOOK_MS):
            process = self._world.shards.get(shard_id)
            machine = process.machine if process is not None else None
            if (
                isinstance(machine, ShardMachine)
                and not isinstance(machine.state, Absent | Joining | Replaying)
                and process.dormancy.complete_until >= epoch
            ):
                return machine
            yield LOOK_MS
        return None


def _find(
    machine: ShardMachine, blocks: BlockStore, transaction_hash: Hash32
) -> FoundTransaction | None:
    place = blocks.place(transaction_hash)
    if place is not None:
        return FoundTransaction(machine.shard_id, place.epoch, place.position, 0, b"", b"")
    if machine.pool.find(transaction_hash) is None:
        return None
    return FoundTransaction(machine.shard_id, 0, 0, 0, b"", b"")
