"""Moves of shards, and slaves that join and leave, in the master's process.

This carries out the movers' decisions: it sends orders to slaves, changes the topology through the root machine, and
runs the timers. Before a slave is added, the master connects to it. If nothing answers, or the slave has another
chain or release, it is refused with the error of the handshake, and nothing changes.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterable
from typing import Any, Final

from cluster.bus.connection import Credentials, connect
from cluster.bus.links import PeerLink
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.primitives.effects import Tick, WakeAt
from quarkparsec.replication.moves.movers import Movers
from quarkparsec.replication.moves.plan import LackingRoom, check_drain, check_move
from quarkparsec.replication.moves.states import (
    Dismiss,
    Effect,
    Event,
    HoldShard,
    Rearrange,
    RejectedByRoot,
    ReleaseShard,
    Reported,
    SendOrder,
    SlaveDown,
    SlaveUp,
)
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import Held, Rearranged
from quarkparsec.root.topology import Move, SlavePlace
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import CopyView
from quarkparsec.wire.moves import MoveOrder, MoveReport
from quarkparsec.wire.operations import (
    AddSlave,
    Moves,
    MoveShard,
    Operation,
    RemoveSlave,
)
from quarkparsec.wire.replication import AwaitCollected
from quarkparsec.wire.session import Role

SETTLE_MS: Final = 6_000
"""The longest wait of an operator's request for shards to settle. That is more than a leader transfer may take."""

SETTLE_POLL_MS: Final = 10
"""How often a waiting request polls whether the shards have settled."""

log = logging.getLogger("moves")


class MasterMoves:
    """The movers in the master's process."""

    def __init__(
        self,
        machine: RootMachine,
        driver: Driver,
        credentials: Credentials,
        tell: Callable[[str, MoveOrder], None],
        lacking_room: LackingRoom,
    ) -> None:
        self.movers: Final = Movers(machine.term, machine.topology, lacking_room)
        self._credentials: Final = credentials
        self._machine: Final = machine
        self._driver: Final = driver
        self._send_order: Final = tell
        self._timer: asyncio.TimerHandle | None = None
        self._removal: asyncio.Task[None] | None = None

    # --- operators

    async def handle(self, operation: Operation) -> Moves:
        """Carry out an operator's request. Raises Rejected, Unavailable."""
        match operation:
            case MoveShard():
                await self.settle()
                self.begin(Move(operation.shard_id, operation.slave, operation.instead_of))
            case AddSlave():
                await self._add(SlavePlace(operation.name, operation.host, operation.port))
            case RemoveSlave():
                await self.settle()
                self.dismiss(operation.name, operation.host_leaves)
        return self.movers.view()

    def check(self, order: MoveShard | RemoveSlave) -> None:
        """Raise Rejected if an order would be refused even with no move under way."""
        if isinstance(order, RemoveSlave):
            check_drain(self.movers.fleet, order.name, order.host_leaves)
        elif not self._is_leader_transfer(
            move := Move(order.shard_id, order.slave, order.instead_of)
        ):
            check_move(self.movers.fleet, move)

    async def settle(self) -> None:
        """Wait while a leader transfer is under way, or a shard is about to join again after a change.

        Both are brief, and the master begins transfers by itself, so neither may make an operator's request fail.
        """
        deadline_ms = now_ms() + SETTLE_MS
        while not self.movers.under_way and now_ms() < deadline_ms:
            if not any(shard.is_changing(now_ms()) for shard in self._machine.shards):
                return
            await asyncio.sleep(SETTLE_POLL_MS / 1000)

    def begin(self, move: Move, *, is_alone: bool = True) -> None:
        """Start to move a shard. If the slave has a replica already, it will only lead. Raises Rejected.

        Unless `is_alone`, other shards may be moving.
        """
        if self._machine.splits:
            raise Rejected("the shards are being split; move them afterwards")
        if self._is_leader_transfer(move):
            self._driver.run(lambda: self._machine.prefer(now_ms(), move.shard_id, move.slave))
            log.info("%s will lead shard %d", move.slave, move.shard_id)
            return
        self._carry_out(self.movers.begin(now_ms(), move, is_alone=is_alone))
        log.info("moving shard %d to %s", move.shard_id, move.slave)

    def resume(self, copies: Iterable[CopyView]) -> None:
        """Resume the `copies` that the previous leading master has started."""
        self._carry_out(self.movers.resume(now_ms(), copies))
        for move in self.movers.moves.values():
            log.info("resuming the move of shard %d to %s", move.shard_id, move.target)

    def cancel(self, shard_id: ShardId, reason: str) -> None:
        """Fail the move of `shard_id` with `reason`, unless its topology is already being written."""
        self._carry_out(self.movers.cancel(now_ms(), shard_id, reason))

    def dismiss(self, name: str, host_leaves: bool = False) -> None:
        """Move all shards away from a slave, then remove it. Raises Rejected."""
        self._carry_out(self.movers.dismiss(now_ms(), name, host_leaves))
        log.info("%s is being removed", name)

    def check_no_move(self) -> None:
        """Raise Rejected while a shard is moving."""
        if self.movers.under_way:
            raise Rejected(f"{self.movers.under_way}: the shards can be split afterwards")

    async def _add(self, place: SlavePlace) -> None:
        """Add a slave to the topology, after a handshake has verified it. Raises Rejected, Unavailable."""
        self._machine.topology.joined(place)
        try:
            link = PeerLink(place.name)
            connection = await connect(place.host, place.port, self._credentials, link)
            connection.close()
        except (InvalidInput, Rejected) as refusal:
            raise Rejected(f"{place.name} can't join: {refusal}") from refusal
        role, name = connection.peer
        if (role, name) != (Role.SLAVE, place.name):
            found = f"{role.name.lower()} {name}"
            raise Rejected(
                f"{place.host}:{place.port} belongs to {found}, not to slave {place.name}"
            )
        self._driver.run(lambda: self._machine.add_slave(now_ms(), place))
        log.info("%s is being added", place.name)

    async def _remove(self, name: str) -> None:
        """Remove slave `name` once the leaders have fetched its pending transactions, or at once if it is
        unreachable.
        """
        place = self._machine.topology.slave(name)
        try:
            if place is not None and name in self.movers.fleet.connected:
                with contextlib.suppress(InvalidInput, Unavailable):
                    slave = await connect(
                        place.host, place.port, self._credentials, PeerLink(name)
                    )
                    with contextlib.closing(slave):
                        await slave.request(AwaitCollected())
        except Rejected as refusal:
            self._step(RejectedByRoot(str(refusal)))
        else:
            self._request_of_root(self._machine.remove_slave, name, None)

    # --- events

    def slave_up(self, name: str) -> None:
        self._step(SlaveUp(name))

    def slave_down(self, name: str) -> None:
        self._step(SlaveDown(name))

    def handle_report(self, name: str, report: MoveReport) -> None:
        self._step(Reported(name, report))

    def follow(self, event: Held | Rearranged) -> None:
        self._step(event)

    def close(self) -> None:
        """Stop the timer, and a removal."""
        if self._removal is not None:
            self._removal.cancel()
        if self._timer is not None:
            self._timer.cancel()

    # --- within

    def _is_leader_transfer(self, move: Move) -> bool:
        """Return whether `move` is just a leader transfer, because its target already has a secondary."""
        return not move.instead_of and move.shard_id in self._machine.topology.followed_by(
            move.slave
        )

    def _step(self, event: Event) -> None:
        self._carry_out(self.movers.step(now_ms(), event))

    def _carry_out(self, effects: list[Effect]) -> None:
        for effect in effects:
            match effect:
                case SendOrder():
                    self._send_order(effect.name, effect.order)
                case HoldShard():
                    self._request_of_root(self._machine.hold, effect.shard_id, effect.shard_id)
                case ReleaseShard():
                    self._request_of_root(self._machine.release, effect.shard_id, effect.shard_id)
                case Rearrange():
                    self._request_of_root(self._machine.move, effect.move, effect.move.shard_id)
                case Dismiss():
                    self._removal = asyncio.create_task(self._remove(effect.name))
                case WakeAt():
                    self._wake_at(effect.at_ms)

    def _request_of_root(
        self, step: Callable[[int, Any], list[Any]], argument: Any, shard_id: ShardId | None
    ) -> None:
        """Call the root machine's `step` with `argument`. Report a refusal to the mover of `shard_id`, or of the
        drain.
        """
        try:
            self._driver.run(lambda: step(now_ms(), argument))
        except (Rejected, Unavailable) as refusal:
            self._step(RejectedByRoot(str(refusal), shard_id))

    def _wake_at(self, at_ms: int) -> None:
        if self._timer is not None:
            self._timer.cancel()
        delay_s = max(0, at_ms - now_ms() + 1) / 1000
        self._timer = asyncio.get_running_loop().call_later(delay_s, self._step, Tick())
