"""Trusted proxies: finds the client of a request in `X-Forwarded-For`.

Each proxy appends the address from which it got the request. The client may have sent any addresses before those. So
the header is read from the right, and the first address that isn't a trusted proxy is the client's. The header of a
peer that isn't trusted is never read.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput

_WITH_PORT: Final = re.compile(r"\[(.*)\](?::[0-9]+)?|([0-9.]+):[0-9]+", re.ASCII)
"""Some load balancers append the client's port."""

_HOPS_MAX: Final = 16
"""No request passes more proxies. A longer header would only cost time."""


class TrustedProxies(NamedTuple):
    """The networks whose `X-Forwarded-For` is believed."""

    networks: tuple[IPv4Network | IPv6Network, ...] = ()

    def trusts(self, peer: str) -> bool:
        """Whether the other end of a connection is a trusted proxy."""
        address = _parse_address(peer) if self.networks else None
        return address is not None and self._includes(address)

    def client_in(self, forwarded_for: str) -> str | None:
        """The client in a trusted proxy's header. None if it names nobody: then the proxy itself is the client.

        Nothing before a malformed hop is believed. The request then counts for the proxy that wrote that hop.
        """
        client = None
        for hop in reversed(forwarded_for.rsplit(",", _HOPS_MAX)):
            address = _parse_address(hop.strip())
            if address is None:
                break
            client = str(address)
            if not self._includes(address):
                break
        return client

    def _includes(self, address: IPv4Address | IPv6Address) -> bool:
        return any(address in network for network in self.networks)


def parse_proxies(texts: Iterable[str]) -> TrustedProxies:
    """Read addresses, and networks in CIDR notation. Raises InvalidInput."""
    try:
        return TrustedProxies(tuple(map(ip_network, texts)))
    except ValueError as error:
        raise InvalidInput(
            f"a trusted proxy is an address or a network, such as 10.0.0.5 or 10.0.0.0/24: {error}"
        ) from error


def _parse_address(text: str) -> IPv4Address | IPv6Address | None:
    if found := _WITH_PORT.fullmatch(text):
        text = found[1] or found[2] or ""
    try:
        address = ip_address(text.partition("%")[0])
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, IPv6Address) else address
