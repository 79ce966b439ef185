"""The network of a simulated cluster. It loses, repeats, delays and reorders messages; links can fail in one
direction."""

from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec

from quarkparsec.wire.epoch import FromMaster, FromShard
from quarkparsec.wire.lanes import LaneMessages
from tests.simulation.process import Process

if TYPE_CHECKING:
    from tests.simulation.world import World

LATE_MS_MAX: Final = 10_000

_TO_MASTER: Final = msgspec.msgpack.Decoder(FromShard)
_TO_SHARD: Final = msgspec.msgpack.Decoder(FromMaster | LaneMessages)


class Network:
    """Carries encoded messages between the processes of one run."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._broken_links: Final[dict[tuple[str, str], int]] = {}
        """(sender, receiver) → when the link works again."""

    def heal(self) -> None:
        """Repair all links."""
        self._broken_links.clear()

    def cut(self, sender: str, receiver: str) -> None:
        """Break a link for a while, in one direction."""
        self._broken_links[sender, receiver] = self._world.now_ms + 15_000

    def send(self, sender: Process, message: Any) -> None:
        """Deliver a message to the process that it is for."""
        receiver = self._receiver(sender, message)
        if receiver is not None:
            self.carry(sender, receiver, message)

    def carry(self, sender: Process, receiver: Process, message: Any) -> None:
        """Deliver a message once, twice or never."""
        encoded = msgspec.msgpack.encode(message)
        if self.is_lost(sender.host, receiver.host):
            return
        world = self._world
        copies = 2 if world.random.random() < world.faults.repetition else 1
        for _ in range(copies):
            world.at(
                self._arrival_ms(sender, receiver),
                partial(self._deliver, sender, receiver, encoded),
            )

    def _receiver(self, sender: Process, message: Any) -> Process | None:
        """None if the message is for a new half that doesn't exist yet."""
        master = self._world.master
        if sender is master or isinstance(message, LaneMessages):
            return self._world.shards.get(message.shard_id)
        return master

    def _arrival_ms(self, sender: Process, receiver: Process) -> int:
        """When a message arrives that is sent now. It may overtake others."""
        random, faults = self._world.random, self._world.faults
        is_late = random.random() < faults.late
        return self._world.now_ms + random.randint(
            1, LATE_MS_MAX if is_late else faults.delay_ms_max
        )

    def is_lost(self, sender: str, receiver: str) -> bool:
        """Whether a message between two hosts is lost."""
        world, link = self._world, (sender, receiver)
        if world.random.random() < world.faults.partition:
            self._broken_links[link] = world.now_ms + world.random.randint(100, 15_000)
        return (
            self._broken_links.get(link, 0) > world.now_ms
            or world.random.random() < world.faults.loss
        )

    def _deliver(self, sender: Process, receiver: Process, encoded: bytes) -> None:
        self._world.note(encoded)
        event = self._event(sender, receiver, encoded)
        if event is not None:
            self._world.step(receiver, event)

    def _event(self, sender: Process, receiver: Process, encoded: bytes) -> Any:
        """What the message is to its receiver; None if it is ignored."""
        decoder = _TO_MASTER if receiver is self._world.master else _TO_SHARD
        return decoder.decode(encoded)
