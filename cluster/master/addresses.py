"""Updates the topology when a slave's address or zone was changed in cluster.json.

The topology has the address at which the others reach a slave, and each slave reports where it listens. They may
differ for a good reason, such as a forwarded port. So the master records the reported address only if the slave
answers there, and no longer at the recorded one.
"""

import asyncio
import contextlib
import logging
from ipaddress import ip_address
from typing import Final

from cluster.bus.connection import Credentials, connect
from cluster.bus.links import PeerLink
from cluster.limits import REPORT_MS
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.topology import SlavePlace
from quarkparsec.wire.session import Peer, Role

log = logging.getLogger("master")


class SlaveAddresses:
    """Verifies the addresses that slaves report, with at most one check at a time for each slave."""

    def __init__(self, machine: RootMachine, driver: Driver, credentials: Credentials) -> None:
        self._machine: Final = machine
        self._driver: Final = driver
        self._credentials: Final = credentials
        self._checks: Final[dict[str, asyncio.Task[None]]] = {}
        """The check of each slave. A finished check stays until its slave disconnects, so that it isn't repeated."""

    def handle_report(self, name: str, host: str, port: int, zone: str | None = None) -> None:
        """Start a check if slave `name` reports another address or zone than the topology has."""
        recorded = self._machine.topology.slave(name)
        if recorded is None or name in self._checks:
            return
        zone = recorded.zone if zone is None else zone
        reported = SlavePlace(name, recorded.host if _is_wildcard(host) else host, port, zone)
        if reported != recorded:
            self._checks[name] = asyncio.create_task(self._check(recorded, reported))

    def handle_disconnect(self, name: str) -> None:
        """Cancel the check of a slave that has disconnected. It may reconnect from any address."""
        if (check := self._checks.pop(name, None)) is not None:
            check.cancel()

    def close(self) -> None:
        """End all checks."""
        for name in list(self._checks):
            self.handle_disconnect(name)

    async def _check(self, old: SlavePlace, new: SlavePlace) -> None:
        """Probe both addresses until one answers. Record `new` if only that does, and otherwise only its zone."""
        has_warned = False
        while not await self._answers(old):
            if await self._answers(new):
                # The slave may have been removed meanwhile, or this master may have stopped.
                with contextlib.suppress(Rejected, Unavailable):
                    self._driver.run(lambda: self._machine.readdress(now_ms(), new))
                    log.info(
                        "%s has moved from %s to %s", new.name, _address_of(old), _address_of(new)
                    )
                return
            if not has_warned:
                has_warned = True
                log.warning(
                    "%s answers neither at %s nor at its new address, %s; "
                    "check its cluster.json and the firewall",
                    new.name,
                    _address_of(old),
                    _address_of(new),
                )
            await asyncio.sleep(REPORT_MS / 1000)
        if new.zone != old.zone:
            with contextlib.suppress(Rejected, Unavailable):
                place = SlavePlace(old.name, old.host, old.port, new.zone)
                self._driver.run(lambda: self._machine.readdress(now_ms(), place))
                log.info("%s is in the zone %r now", new.name, new.zone)

    async def _answers(self, place: SlavePlace) -> bool:
        try:
            link = PeerLink(place.name)
            connection = await connect(place.host, place.port, self._credentials, link)
        except InvalidInput, Rejected, Unavailable:
            return False
        connection.close()
        return connection.peer == Peer(Role.SLAVE, place.name)


def _is_wildcard(host: str) -> bool:
    """Return whether `host` is a wildcard address such as 0.0.0.0, to which others can't connect."""
    try:
        return ip_address(host).is_unspecified
    except ValueError:
        return not host


def _address_of(place: SlavePlace) -> str:
    return f"{place.host}:{place.port}"
