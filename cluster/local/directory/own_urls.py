"""The URLs at which commands reach the gateways of their own data directory, also with users and with TLS.

A URL carries all that a client needs: a token from the cluster's key in its path, and in its fragment, which is never
sent, how to recognise the certificate (cluster/access/rpc_client.py). That need not name the address in cluster.json.
"""

import contextlib
from pathlib import Path
from typing import Final

from cluster.access.certificates import fingerprint
from cluster.access.rpc_client import PINNED, THIS_MACHINE
from cluster.configuration.cluster_file import ClusterConfig, Endpoint, GatewayConfig
from cluster.local.directory.hosts import is_ours
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.users import EVERYTHING, TOKEN_PATH

OWN_USER: Final = "quarkparsec"

OWN_TOKEN_S: Final = 24 * 3_600
"""Longer than a command runs, and than the clocks of hosts differ."""


def public_url(
    folder: Path,
    config: ClusterConfig,
    gateway: GatewayConfig,
    user: str = OWN_USER,
    lasts_s: int = OWN_TOKEN_S,
) -> str:
    """Return the URL of the JSON-RPC port of `gateway`. It may contain a token for `user`, so it must not be printed.
    Raises InvalidInput."""
    url = config.url_of(gateway)
    if config.authentication:
        from cluster.access.tokens import make_token  # a node without users doesn't load PyJWT

        token = make_token(folder, config.authentication, user, [EVERYTHING], lasts_s)
        url += f"{TOKEN_PATH}{token}/"
    return url + _fragment(folder, config, gateway)


def admin_url(folder: Path, config: ClusterConfig, gateway: GatewayConfig) -> str:
    """Return the URL of the admin port of `gateway`."""
    return config.url_of(gateway.admin) + _fragment(folder, config, gateway.admin)


def _fragment(folder: Path, config: ClusterConfig, place: GatewayConfig | Endpoint) -> str:
    """Return the URL fragment that tells the client how to verify the certificate of `place`; "" for the default
    way."""
    if not config.tls:
        return ""
    if is_ours(place.host):
        return f"#{THIS_MACHINE}"
    with contextlib.suppress(InvalidInput):  # this host's gateway warns of it
        return f"#{PINNED}{fingerprint(folder / config.tls.cert)}"
    return ""
