"""The leading master's part in changes of rules: the upgrade to the latest rules, and operators' requests.

A chain of an older release switches once every process of the configuration is connected, and knows those rules. One
that is disconnected may be old, and would be locked out. From the switch on, the handshake refuses older processes.
"""

import asyncio
import contextlib
import logging
from typing import Any, Final

from cluster.bus.connection import Connection, Credentials
from cluster.bus.identity import Identity
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fees import is_outdated
from quarkparsec.chain.members.proposals import find_expiry_error
from quarkparsec.chain.members.scheduling import until_members
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import AllUpgraded
from quarkparsec.types import Epoch
from quarkparsec.versions import ONLY_UPGRADED, RELEASE, UPGRADED_PROTOCOL
from quarkparsec.wire.operations import ChangeRules, RulesChanged

log = logging.getLogger("master")

NEW_FEE_WAIT_MS: Final = 3_000
"""How long the answer to a change waits for the first block with its base fee. The request mustn't time out."""


class RuleOrders:
    """Tracks the releases of the connected processes for the upgrade, and records operators' changes of rules."""

    def __init__(
        self,
        identity: Identity,
        credentials: Credentials,
        machine: RootMachine,
        driver: Driver,
    ) -> None:
        """`credentials` are those of the master's port."""
        self._config: Final = identity.present_config
        self._credentials: Final = credentials
        self._machine: Final = machine
        self._driver: Final = driver
        self._peers: Final[set[Connection]] = set()
        self.last = machine.head
        """The last committed root block, with which the next one is compared."""
        self._recording: Final[dict[Epoch, asyncio.Future[RootBlock]]] = {}
        """The futures of the requests that wait for a root block, by its number."""

    # --- the upgrade

    def opened(self, connection: Connection) -> None:
        """Register a new `connection`. Raises Rejected if its process is too old for the chain."""
        if self._machine.is_upgraded:  # a new chain is upgraded during the first handshakes
            self._credentials.versions = ONLY_UPGRADED
        if conflict := self._credentials.versions.conflict(connection.versions):
            raise Rejected(conflict)
        self._peers.add(connection)
        self.tick()

    def closed(self, connection: Connection) -> None:
        """Forget a closed `connection`."""
        self._peers.discard(connection)

    def tick(self) -> None:
        """Upgrade to the latest rules once all processes are connected and support them."""
        if self._credentials.versions == ONLY_UPGRADED:
            return
        if self._machine.is_upgraded or not self._why_no_upgrade():
            self._credentials.versions = ONLY_UPGRADED
            self._driver.step(AllUpgraded())

    def _why_no_upgrade(self) -> str | None:
        """Return the outdated and the disconnected processes that block the upgrade, as text, or None if none
        does."""
        old = {
            f"{connection.peer.name} runs release {connection.release}"
            for connection in self._peers
            if connection.versions.protocol < UPGRADED_PROTOCOL
        }
        config = self._config()
        expected = {slave.name for slave in self._machine.topology.slaves}
        expected |= {*(master.name for master in config.masters), *config.gateway_names}
        expected -= {self._credentials.me.name, *(config.vacant or ())}
        disconnected = {
            f"{name} is disconnected"
            for name in expected - {connection.peer.name for connection in self._peers}
        }
        return ", ".join([*sorted(old), *sorted(disconnected)]) or None

    # --- changes

    async def change(self, order: ChangeRules) -> RulesChanged:
        """Check a change, and unless it is a dry run, wait for the root block that records it. Raises Rejected."""
        is_true = self._machine.is_upgraded or self._machine.head.is_true
        if not is_true and (obstacle := self._why_no_upgrade()):
            raise Rejected(
                f"rules can change once every process runs release {RELEASE} or a later one, but {obstacle}"
            )
        change = RuleChange.from_item(rlp.decode(order.change))
        self._machine.role.check_produces()
        self._machine.role.check_has_key(change.producer)
        return await self.record(change, is_dry_run=order.is_dry_run)

    async def record(self, change: RuleChange, *, is_dry_run: bool) -> RulesChanged:
        """Check `change`, and unless `is_dry_run`, wait for the root block that records it. Raises Rejected.

        The chain must have data format 6 or later. Unlike `change()`, this doesn't require the key of a new producer.
        """
        block, before, after, recorded_by, proposal = self._machine.check_change(change)
        if before.members and before.quorum != after.quorum:
            self._machine.role.certifier.check_can_change_members(now_ms())
        if not is_dry_run:
            self._driver.run(lambda: self._machine.change_rules(now_ms(), change))
            recording = await self._until(recorded_by)
            if error := find_expiry_error(change, recording.header.timestamp):
                raise Rejected(error)
            # Wallets take their price from the latest block, so they can only pay once that has the new fee.
            if is_outdated(self.last.header.base_fee, self.last.next_rules):
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(NEW_FEE_WAIT_MS / 1000):
                        await self._until(Epoch(self.last.number + 1))
        return RulesChanged(block, before.encode(), after.encode(), proposal)

    async def _until(self, block: Epoch) -> RootBlock:
        """Wait until a root block is committed."""
        future = asyncio.get_running_loop().create_future()
        return await asyncio.shield(self._recording.setdefault(block, future))

    def committed(self, block: RootBlock) -> None:
        """Answer the request that a new root block has recorded, and log what it changes."""
        if (recorded := self._recording.pop(block.number, None)) is not None:
            recorded.set_result(block)
        before, self.last = self.last, block
        if block.rules and (not before.rules or _values(block.rules) != _values(before.rules)):
            news = "the rules have changed" if before.is_true else "rules in force"
            log.info("from block %d on, %s: %s", block.rules.since, news, _describe(block.rules))
        if block.revision > before.revision:
            log.info(
                "from block %d on, the chain has revision %d of the rules",
                block.number,
                block.revision,
            )
        if before.rules and not (block.rules and block.rules.members):
            for change in before.upcoming[len(until_members(before.rules, before.upcoming)) :]:
                if change not in block.upcoming:
                    log.warning(
                        "the change for block %d is withdrawn, because it needs the members' approval: %s",
                        change.block,
                        _describe(change),
                    )
        upcoming = [change._replace(approval=None) for change in block.upcoming if change.values]
        if upcoming != [change for change in before.upcoming if change.block > block.number]:
            changes = [f"{_describe(change)} from block {change.block}" for change in upcoming]
            log.info(
                "block %d records these changes of rules: %s",
                block.number,
                "; ".join(changes) or "none",
            )


def _values(rules: ChainRules | RuleChange) -> dict[str, Any]:
    """Return the values in `rules` that an operator can change, by name."""
    names = (
        name for name in RuleChange._fields[1:] + RuleChange.named_only if hasattr(rules, name)
    )
    return {name: getattr(rules, name) for name in names}


def _describe(rules: ChainRules | RuleChange) -> str:
    """Return the values in `rules` for the log, with lists of addresses shortened to their lengths."""
    values = _values(rules)
    shown = {
        name: data(value) if isinstance(value, bytes) else value for name, value in values.items()
    }
    for name in ("senders", "deployers"):
        shown[name] = None if values[name] is None else len(values[name]) or "everybody"
    for name in ("denied_senders", "role_admins", "members"):
        shown[name] = values[name] and len(values[name])
    if isinstance(rules, RuleChange):  # it can switch these off
        shown |= {name: "none" for name in rules.named_only if values[name] in (0, frozenset())}
        shown |= {name: "False" for name, value in values.items() if value is False}
    return ", ".join(f"{name} {value}" for name, value in shown.items() if value)
