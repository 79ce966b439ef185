"""Keeps the host's table and the journal in step.

The journal is the only source of truth between transactions. The table has copies of its words and codes. Two rules
keep them alike:

1. The host's events are *flushed* into the journal before Python changes that, and when the outermost frame ends.
2. The table is emptied if the journal has another `version` than after the last flush.

Emptying costs nothing, and a miss little more than the instruction would without a table. `scripts/bench gas` has
loops that provoke both.
"""

from typing import Final

from msgspec import msgpack

from quarkparsec.chain.log import Log
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.native.events import STORED, STORED_TRANSIENTLY, TOUCHED
from quarkparsec.runners.evm.native.host import Host
from quarkparsec.runners.evm.world import Checkpoint, World
from quarkparsec.types import Recipient, Slot

_Change = tuple[int, Recipient, Slot, bytes]
_Segment = tuple[int, list[bytes], list[_Change], list[Log], int]

_decode: Final = msgpack.Decoder(tuple[list[_Segment], list[bytes], list[Recipient], int]).decode
_number: Final = int.from_bytes


class Flusher:
    """Applies one host's events to the journal, and tracks whether the host's cached words are still valid."""

    def __init__(self, host: Host) -> None:
        self.checkpoints: Final[dict[int, Checkpoint]] = {}
        """The journal's checkpoints, by depth, for the frames that the host has begun and that were running at a
        flush."""
        self.version: object = None
        """The journal's version with which the table agrees; None if that isn't known."""
        self._host: Final = host
        self._flushed: Final = host.events.flushed

    def apply(self, world: World) -> None:
        """Apply the host's last flush (`Events.flushed`) to the journal."""
        journal, flushed, self.version = world.journal, self._flushed, None
        segments, tried, callees, failed_frames = _decode(flushed.data[: flushed.size])
        for depth, warmed, changes, logs, refund in reversed(segments):
            if depth:
                self.checkpoints[depth] = world.checkpoint()
            if warmed:
                journal.make_all_warm(warmed)
            for kind, recipient, slot, word in changes:
                if kind == STORED:
                    journal.set_storage(recipient, slot, _number(word))
                else:
                    _change_otherwise(world, kind, recipient, slot, word)
            world.logs += logs
            world.refund += refund
        if tried:
            journal.accessed.update(tried)
        if callees:
            world.callees.update(callees)
        world.failed_frames += failed_frames
        self.version = journal.version

    def catch_up(self, world: World) -> None:
        """Invalidate the host's cache after Python may have changed the journal: always its warmth, and its words and
        codes if the journal's version has changed."""
        self._host.forget(world.journal.version is not self.version)
        self.version = world.journal.version


def _change_otherwise(
    world: World, kind: int, recipient: Recipient, slot: Slot, word: bytes
) -> None:
    journal = world.journal
    if kind == STORED_TRANSIENTLY:
        journal.set_transient_storage(recipient, slot, _number(word))
    elif kind == TOUCHED:
        interpreter.pay(world, recipient, recipient, 0)
    else:  # a failed frame's store is undone, but its slot still counts as written
        checkpoint = journal.begin()
        journal.set_storage(recipient, slot, _number(word))
        journal.rollback(checkpoint)
