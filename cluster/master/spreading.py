"""Spreading in the master's process: begins what the policy or an operator has chosen, and logs the progress."""

import logging
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from cluster.limits import REQUESTED_BLOCK_MS, SLOW_BLOCK_MS
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.live_spreading import Spreading, Stage
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.replication.placement.spreading import SpreadingPolicy
from quarkparsec.root.machine import RootMachine
from quarkparsec.types import Address
from quarkparsec.wire.autopilot import SpreadingView, StorageSize
from quarkparsec.wire.health import SlaveReport
from quarkparsec.wire.operations import ExemptContract, SpreadContract

_NO_BLOCK: Final = "no block has begun that"

log = logging.getLogger("spreading")


class MasterSpreading:
    """The spreading of existing contracts under one leading master."""

    def __init__(
        self,
        machine: RootMachine,
        driver: Driver,
        before: SpreadingView | None,
        until: Callable[[Callable[[], bool]], Awaitable[None]],
    ) -> None:
        """`before`: the previous leading master's last view. `until` waits for a condition while this master
        leads."""
        self._machine: Final = machine
        self._spreader: Final = machine.spreader
        self._driver: Final = driver
        self._until: Final = until
        self._policy: Final = SpreadingPolicy(machine.minute, machine.spreader.walked)
        machine.spreader.walked.note(now_ms(), before.walked if before else ())
        self._begun = (before.contract, before.reason) if before else (b"", "")
        """The last contract that was chosen, and why."""
        self._progress: Spreading | None = None
        self._size: StorageSize | None = before.size if before else None
        """The last estimate. It outlasts its shard's leader, so that the percentage doesn't drop in an outage."""
        self._logged: tuple[bytes, Stage, int] | None = None
        """The contract, the stage and the tenth of it in the log's last line of progress."""
        self._requested_ms = 0

    @property
    def delay(self) -> str | None:
        """What a requested spreading waits for, if its first step has waited unusually long."""
        wanted = self._spreader.wanted
        if wanted is None or now_ms() < self._requested_ms + SLOW_BLOCK_MS:
            return None
        return (
            f"{data(wanted.contract)} isn't being spread yet: {self._why_blocked() or _NO_BLOCK}"
        )

    @property
    def view(self) -> SpreadingView:
        """The status of spreading for operators and standbys."""
        wanted = (self._spreader.wanted.contract,) if self._spreader.wanted else ()
        exempt, walked = self._spreader.exempt, self._spreader.walked.latest
        return SpreadingView(
            *self._begun, wanted + self._policy.watched, exempt, walked, self._size
        )

    @property
    def _is_allowed(self) -> bool:
        """Whether this cluster may begin to spread a contract."""
        return not (self._machine.role.follows or self._spreader.why_forbidden(self._machine.head))

    def tick(self, full_slaves: Sequence[str], *, has_backlog: bool) -> None:
        """Sample the load, and start to spread the next contract if the policy has chosen one."""
        machine, policy, exempt = self._machine, self._policy, self._spreader.exempt
        if full_slaves != self._spreader.full_slaves:
            note = self._spreader.note_full_slaves
            self._driver.run(lambda: machine.request(now_ms(), note, full_slaves))
        if self._spreader.wanted and now_ms() >= self._requested_ms + REQUESTED_BLOCK_MS:
            self._give_up(self._spreader.wanted)
        if not self._is_allowed:
            policy.chosen.clear()
        if not self._is_allowed or machine.head.spreading_under_way or self._spreader.wanted:
            policy.forget_load()
            return
        has_backlog = has_backlog and not machine.shards.away
        if contract := policy.poll(now_ms(), machine.topology, exempt, has_backlog=has_backlog):
            self._begin(contract, policy.chosen.pop(contract))

    def record_report(self, slave: str, report: SlaveReport) -> None:
        """Take the size of the contract that is being spread from `report`, if `slave` leads its shard."""
        groups = self._machine.topology.groups
        led = {shard_id for shard_id, group in enumerate(groups) if group.leader == slave}
        if self._machine.head.spreading_under_way:
            for replica in report.replicas:
                if replica.spreading_size and replica.shard_id in led:
                    self._size = replica.spreading_size

    def committed(self, block: RootBlock) -> None:
        """Log the progress of spreading in `block`, if it has reached another stage, or another tenth of one."""
        if block.spreading_under_way is None:
            self._size = None
        if (progress := block.spreading) is None:
            return
        self._progress = progress
        stored = self._size.slots_of(progress.contract) if self._size else None
        reached = progress.contract, progress.stage, progress.percent(stored) // 10
        if reached != self._logged:
            self._logged = reached
            log.info(
                "block %d: %s %s", block.number, data(progress.contract), progress.text(stored)
            )

    async def obey(self, order: SpreadContract | ExemptContract) -> None:
        """Carry out an operator's `order`, and wait until it is durable. Raises Rejected, Unavailable."""
        machine, spreader = self._machine, self._spreader
        if isinstance(order, ExemptContract):
            change = machine.head, order.contract, order.is_exempt
            self._driver.run(lambda: machine.request(now_ms(), spreader.set_exempt, *change))
            await self._until(lambda: spreader.is_stored)
            log.info(
                "%s is %s from spreading",
                data(order.contract),
                "exempt" if order.is_exempt else "not exempt",
            )
            return
        machine.role.check_produces()
        if not machine.head.spreading_under_way and (reason := self._why_blocked()):
            raise Rejected(reason)
        self._begin(Address(order.contract, order.shard_key), "an operator has asked for it")
        await self._until(lambda: spreader.wanted is None)
        progress = self._progress or machine.head.spreading
        if (
            progress is None
            or progress.contract != order.contract
            or progress.stage is Stage.REFUSED
        ):
            raise Rejected(
                f"the chain has changed meanwhile, and no block has begun to spread {data(order.contract)}"
            )

    def _why_blocked(self) -> str | None:
        """Return why no block can take the first step now, or None."""
        if away := self._machine.shards.away:
            return f"spreading needs all shards, but shard {away[0]} is unavailable"
        if full := self._spreader.full_slaves:
            return f"spreading needs free space on all disks, but that of {full[0]} is full"
        return None

    def _give_up(self, wanted: Spreading) -> None:
        """Withdraw the overdue request `wanted`, and the policy's other choices, which are as old."""
        self._driver.run(lambda: self._machine.request(now_ms(), self._spreader.withdraw))
        if self._spreader.wanted is None:
            self._policy.chosen.clear()
            reason = self._why_blocked() or _NO_BLOCK
            log.warning("%s won't be spread now: %s", data(wanted.contract), reason)

    def _begin(self, contract: Address, reason: str) -> None:
        machine, was_wanted = self._machine, self._spreader.wanted
        self._driver.run(
            lambda: machine.request(now_ms(), self._spreader.want, machine.head, contract)
        )
        if self._spreader.wanted is not was_wanted:
            self._begun, self._requested_ms = (contract.recipient, reason), now_ms()
            log.info(
                "%s will be spread over all shards, because %s", data(contract.recipient), reason
            )
