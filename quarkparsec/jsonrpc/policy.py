"""CORS and vhost policy: decides which HTTP requests are accepted, from their headers alone.

The danger is the operator's own browser, because any web page can send requests to 127.0.0.1. Three rules of geth
(node/rpcstack.go, rpc/http.go) keep web pages out:

- *Host* must be an IP address or a listed name; by default, only "localhost" is listed. If an attacker's domain
  resolves to 127.0.0.1 (DNS rebinding), the request still names that domain.
- *Content-Type* must be JSON. A page can send other types without permission, but for JSON the browser first sends a
  preflight request.
- *Origin*: only listed pages get the headers that let them send requests and read answers. "localhost" on the list
  stands for all pages that this machine itself serves, at any port. An unlisted origin alone is no reason to refuse a
  request, because browser wallets send one, too, and don't need the headers.

A page can open a WebSocket to any host, and no preflight request stops it. So there, an unlisted origin is refused,
unless it is this server itself, which serves the live page.

Requests are never decompressed, and the size of a body is checked before it is read.
"""

import re
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.limits import RPC_BODY_BYTES_MAX

ANY: Final = "*"
"""The item of a list that allows everything."""

LOCALHOST: Final = "localhost"
"""The name of this machine. On the list of origins, it allows all pages that come from there."""

_JSON_TYPES: Final = frozenset(
    {"application/json", "application/json-rpc", "application/jsonrequest"}
)
_ORIGIN: Final = re.compile(r"https?://(\[[0-9a-f:]+\]|[^:/\[\]]+)(:[0-9]+)?", re.ASCII)
_NAME: Final = re.compile(r"[a-z0-9_.-]{1,80}", re.ASCII)
_PREFLIGHT_SECONDS: Final = "600"
"""How long a browser may cache the answer to a preflight request."""

_WITH_PORT: Final = re.compile(r"\[(.*)\](?::[0-9]+)?|([0-9.]+):[0-9]+", re.ASCII)
"""Some load balancers append the client's port."""

_HOPS_MAX: Final = 16
"""No request passes more proxies. A longer header would only cost time."""


class TrustedProxies(NamedTuple):
    """The networks whose `X-Forwarded-For` header is trusted. That of any other peer is never read.

    Each proxy appends the address from which it got the request. The client may have sent any addresses before those.
    So the header is read from the right, and the first address that isn't a trusted proxy is the client's.
    """

    networks: tuple[IPv4Network | IPv6Network, ...] = ()

    def trusts(self, peer: str) -> bool:
        """Return whether the address `peer` is a trusted proxy."""
        address = _parse_address(peer) if self.networks else None
        return address is not None and self._includes(address)

    def client_in(self, forwarded_for: str) -> str | None:
        """Return the client in a trusted proxy's header, or None if it names nobody: then the proxy itself is the
        client.

        Nothing before a malformed hop is trusted. The request then counts for the proxy that wrote that hop.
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


class AccessPolicy(NamedTuple):
    """The names that the operator allows, in lower case."""

    hosts: frozenset[str] = frozenset({LOCALHOST})
    """Names that the Host header may have."""
    origins: frozenset[str] = frozenset()
    """Origins of pages that may send requests and read answers."""
    headers: str = "Content-Type"
    """The headers that these pages may send."""
    proxies: TrustedProxies = TrustedProxies()
    """Peers that may say for which client they ask."""
    socket_origins: frozenset[str] | None = None
    """Origins of pages that may open a WebSocket; None for the same `origins`."""


class RequestHead(NamedTuple):
    """The method and some headers of an HTTP request. Missing headers are None."""

    method: str
    host: str | None
    content_type: str | None
    content_encoding: str | None
    content_length: int | None


class HttpRefusal(NamedTuple):
    """An HTTP status and a message."""

    status: int
    reason: str


def refuse(head: RequestHead, policy: AccessPolicy) -> HttpRefusal | None:
    """Return the reason to refuse a request by its `head` alone, or None. Only a POST request has a body."""
    if not is_host_allowed(head.host, policy.hosts):
        return HttpRefusal(403, _foreign_host(head.host or ""))
    if head.method in ("OPTIONS", "GET", "HEAD"):
        return None
    if head.method != "POST":
        return HttpRefusal(405, "method not allowed")
    if head.content_encoding not in (None, "", "identity"):
        return HttpRefusal(415, "compressed requests are not accepted")
    if not _is_json(head.content_type):
        return HttpRefusal(415, "invalid content type, only application/json is supported")
    if head.content_length is not None and head.content_length > RPC_BODY_BYTES_MAX:
        return HttpRefusal(
            413, f"content length too large ({head.content_length}>{RPC_BODY_BYTES_MAX})"
        )
    return None


def refuse_socket(
    host: str | None, origin: str | None, policy: AccessPolicy
) -> HttpRefusal | None:
    """Return the reason to refuse a WebSocket, or None. Only browsers send an `origin`."""
    if not is_host_allowed(host, policy.hosts):
        return HttpRefusal(403, "invalid host specified")
    is_own = bool(host) and origin in (f"http://{host}", f"https://{host}")
    listed = policy.origins if policy.socket_origins is None else policy.socket_origins
    if origin is not None and not is_own and not is_origin_allowed(origin, listed):
        return HttpRefusal(403, "origin not allowed")
    return None


def is_host_allowed(host: str | None, hosts: frozenset[str]) -> bool:
    """Return whether the header `host` is missing, an IP address, or a name in `hosts`. The port doesn't matter."""
    if not host:
        return True
    name = _without_port(host).lower()
    return ANY in hosts or name in hosts or _is_ip(name)


def is_origin_allowed(origin: str, origins: frozenset[str]) -> bool:
    """Return whether the list `origins` lets pages of `origin` send requests and read answers."""
    origin = origin.lower()
    return ANY in origins or origin in origins or (LOCALHOST in origins and _is_local(origin))


def cors_headers(origin: str | None, policy: AccessPolicy) -> dict[str, str]:
    """Return the headers that let a page of a listed `origin` read the answer. They never allow credentials."""
    if origin is None or not is_origin_allowed(origin, policy.origins):
        return {}
    return {"Access-Control-Allow-Origin": origin, "Vary": "Origin"}


def preflight_headers(origin: str | None, policy: AccessPolicy) -> dict[str, str]:
    """Return the headers of the answer to OPTIONS, which tell a page of a listed `origin` what it may send."""
    headers = cors_headers(origin, policy)
    if not headers:
        return {}
    return headers | {
        "Access-Control-Allow-Methods": "POST",
        "Access-Control-Allow-Headers": policy.headers,
        "Access-Control-Max-Age": _PREFLIGHT_SECONDS,
    }


def is_loopback(name: str) -> bool:
    """Return whether the host name or address `name` always means this machine."""
    if name == LOCALHOST or name.endswith(f".{LOCALHOST}"):  # RFC 6761
        return True
    return _is_ip(name) and ip_address(name).is_loopback


def _is_local(origin: str) -> bool:
    """Return whether this machine itself serves the pages of `origin`."""
    parts = _ORIGIN.fullmatch(origin)
    return parts is not None and is_loopback(parts[1].strip("[]"))


def _foreign_host(host: str) -> str:
    """Return the message that refuses the header `host`, and says how to allow it."""
    name = _without_port(host).lower()
    if _NAME.fullmatch(name) is None:
        return "invalid host specified"
    return (
        f"invalid host specified: {name} is not a name of this node. To allow it, start the cluster with "
        f'--http.vhosts {name}, or add it to the "hosts" of the gateway in cluster.json'
    )


def _is_json(content_type: str | None) -> bool:
    return (content_type or "").split(";", 1)[0].strip().lower() in _JSON_TYPES


def _without_port(host: str) -> str:
    """Return the name or address in `name`, `name:port`, `[v6]` or `[v6]:port`."""
    if host.startswith("["):
        return host[1:].partition("]")[0]
    name, colon, port = host.rpartition(":")
    return name if colon and port.isdecimal() and ":" not in name else host


def _is_ip(name: str) -> bool:
    try:
        ip_address(name)
    except ValueError:
        return False
    return True
