"""Options that give JSON-RPC users and TLS. They have Besu's names, as far as Besu has them.

They are kept in cluster.json for all gateways together, so a later start needs them only to change something. An
option that names a file or a method also turns its feature on: a forgotten switch must not leave a port open.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any, Final, NamedTuple, get_args

import click
from msgspec import UNSET
from msgspec.structs import replace

from cluster.access.certificates import watch_certificate
from cluster.access.users import Users
from cluster.command_line.command import Switch
from cluster.command_line.options import Names, UserPath, together
from cluster.configuration.cluster_file import Algorithm, Authentication, ClusterConfig, Tls
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import InvalidInput


class Access(NamedTuple):
    """What the user asked for. None leaves a setting as it was."""

    has_users: bool | None = None
    public_key: Path | None = None
    algorithm: Algorithm | None = None
    open_methods: tuple[str, ...] | None = None
    has_tls: bool | None = None
    tls_cert: Path | None = None
    tls_key: Path | None = None
    shared_with: ClusterConfig | None = None
    """Instead of all this: the cluster in the parent folder, whose users and certificate this one has, too."""


def with_access(config: ClusterConfig, asked: Access, folder: Path) -> ClusterConfig:
    """A copy of the configuration of the data directory `folder`, with other users and TLS.

    Raises InvalidInput, also if a file that it names can't be used.
    """
    if asked.shared_with is not None:
        return _sharing(config, asked.shared_with)
    users, tls = _users(config.authentication or None, asked), _tls(config.tls or None, asked)
    if users and users.public_key:
        from cluster.access.tokens import (
            load_public_key,  # a node without users doesn't load PyJWT
        )

        load_public_key(folder / users.public_key, users.algorithm)
    if tls:
        watch_certificate(folder, tls)
    return replace(config, authentication=users or UNSET, tls=tls or UNSET)


def give_token_key(folder: Path, config: ClusterConfig, rollback: Rollback) -> None:
    """Create the key for tokens, if the cluster has users and lacks it. Raises InvalidInput, OSError."""
    if config.authentication and not (key := folder / config.authentication.key).exists():
        from cluster.access.tokens import create_key

        rollback.watch(key)
        create_key(key)
    check_access(folder, config)


def check_access(folder: Path, config: ClusterConfig) -> None:
    """Raise InvalidInput for a file that the gateways would miss, or refuse again and again."""
    if config.authentication:
        from cluster.access.tokens import load_own_key

        load_own_key(folder / config.authentication.key)
        Users(folder, config.authentication)
    if config.tls:
        watch_certificate(folder, config.tls)


def _users(held: Authentication | None, asked: Access) -> Authentication | None:
    given: dict[str, Any] = {
        "public_key": _absolute(asked.public_key),
        "algorithm": asked.algorithm,
        "open_methods": asked.open_methods,
    }
    changes = {name: value for name, value in given.items() if value is not None}
    if asked.has_users is False or not (held or asked.has_users or any(changes.values())):
        return None
    users = replace(held or Authentication(), **changes)
    if asked.algorithm and users.public_key is None:
        raise InvalidInput(
            "--rpc-http-authentication-jwt-algorithm is that of "
            "--rpc-http-authentication-jwt-public-key-file, which is missing"
        )
    return users


def _tls(held: Tls | None, asked: Access) -> Tls | None:
    cert = _absolute(asked.tls_cert) or (held and held.cert)
    key = _absolute(asked.tls_key) or (held and held.key)
    if asked.has_tls is False or not (asked.has_tls or cert or key):
        return None
    if not (cert and key):
        raise InvalidInput("TLS needs both --rpc-http-tls-cert-file and --rpc-http-tls-key-file")
    return Tls(cert, key)


def _absolute(path: Path | None) -> str | None:
    """Links aren't resolved, because a renewal points them at other files."""
    return None if path is None else str(path.absolute())


def _sharing(config: ClusterConfig, parent: ClusterConfig) -> ClusterConfig:
    def above(path: str) -> str:
        return str(Path("..") / path)

    users, tls = parent.authentication, parent.tls
    if users:
        public_key = users.public_key and above(users.public_key)
        users = replace(
            users, key=above(users.key), withdrawn=above(users.withdrawn), public_key=public_key
        )
    return replace(
        config, authentication=users, tls=Tls(above(tls.cert), above(tls.key)) if tls else UNSET
    )


def _check_methods(_: object, __: object, methods: tuple[str, ...] | None) -> object:
    for method in methods or ():
        if not re.fullmatch(r"[a-zA-Z0-9]+_\w+", method, re.ASCII):
            raise click.BadParameter(f"{method!r} is no name of a method, such as eth_chainId")
    return methods


access_options: Final = together(
    click.option(
        "--rpc-http-authentication-enabled",
        "has_users",
        type=bool,
        cls=Switch,
        metavar="[=false]",
        help="Whether JSON-RPC, WebSockets and the live page need a token. quarkparsec new-token makes one.",
        show_default="as before, or no",
    ),
    click.option(
        "--rpc-http-authentication-jwt-public-key-file",
        "public_key",
        type=UserPath(),
        help="Also accept the tokens of this public key, in PEM.",
        show_default="as before, or none",
    ),
    click.option(
        "--rpc-http-authentication-jwt-algorithm",
        "algorithm",
        type=click.Choice(get_args(Algorithm)),
        help="Algorithm of that key's tokens.",
        show_default="as before, or RS256",
    ),
    click.option(
        "--rpc-http-api-methods-no-auth",
        "open_methods",
        type=Names(),
        metavar="METHODS",
        callback=_check_methods,
        help="Methods that need no token, such as eth_chainId,net_version. An empty text: none.",
        show_default="as before, or none",
    ),
    click.option(
        "--rpc-http-tls-enabled",
        "has_tls",
        type=bool,
        cls=Switch,
        metavar="[=false]",
        help="Whether the JSON-RPC port and the admin port speak TLS.",
        show_default="as before, or yes with a certificate",
    ),
    click.option(
        "--rpc-http-tls-cert-file",
        "tls_cert",
        type=UserPath(),
        help="Certificate for TLS and its chain, in PEM. A renewed one is taken without a restart.",
        show_default="as before",
    ),
    click.option(
        "--rpc-http-tls-key-file",
        "tls_key",
        type=UserPath(),
        help="Private key of that certificate, in PEM.",
        show_default="as before",
    ),
)


def access_of(options: dict[str, Any]) -> Access:
    """Take these options out of a command's options."""
    return Access(**{name: options.pop(name) for name in Access._fields if name in options})
