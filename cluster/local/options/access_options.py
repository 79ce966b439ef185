"""Applies the flags for JSON-RPC authentication and TLS, which hold for all gateways.

An option that names a file or a method also turns its feature on: a forgotten switch must not leave a port open.
"""

from pathlib import Path
from typing import Any

from msgspec import UNSET
from msgspec.structs import replace

from cluster.access.certificates import watch_certificate
from cluster.access.users import Users
from cluster.configuration.cluster_file import Authentication, ClusterConfig, Tls
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import InvalidInput


def with_users(
    config: ClusterConfig, is_on: bool | None, fields: dict[str, Any], folder: Path
) -> ClusterConfig:
    """Return `config` with authentication switched by `is_on`, and these `fields` of it changed. Raises
    InvalidInput."""
    if is_on is False or not (config.authentication or is_on or any(fields.values())):
        return replace(config, authentication=UNSET)
    users = replace(config.authentication or Authentication(), **fields)
    if "algorithm" in fields and users.public_key is None:
        raise InvalidInput(
            "--rpc-http-authentication-jwt-algorithm is that of "
            "--rpc-http-authentication-jwt-public-key-file, which is missing"
        )
    if users.public_key:
        from cluster.access.tokens import load_public_key  # only a node with users loads PyJWT

        load_public_key(folder / users.public_key, users.algorithm)
    return replace(config, authentication=users)


def with_tls(
    config: ClusterConfig, is_on: bool | None, fields: dict[str, Any], folder: Path
) -> ClusterConfig:
    """Return `config` with TLS switched by `is_on`, and these `fields` of it changed. Raises InvalidInput."""
    tls = replace(config.tls or Tls("", ""), **fields)
    if is_on is False or not (is_on or tls.cert or tls.key):
        return replace(config, tls=UNSET)
    if not (tls.cert and tls.key):
        raise InvalidInput("TLS needs both --rpc-http-tls-cert-file and --rpc-http-tls-key-file")
    watch_certificate(folder, tls)
    return replace(config, tls=tls)


def give_token_key(folder: Path, config: ClusterConfig, rollback: Rollback) -> None:
    """Create the key for tokens, if the cluster has users and lacks it. Raises InvalidInput, OSError."""
    if config.authentication and not (key := folder / config.authentication.key).exists():
        from cluster.access.tokens import create_key

        rollback.watch(key)
        create_key(key)
    check_access(folder, config)


def check_access(folder: Path, config: ClusterConfig) -> None:
    """Raise InvalidInput if a key, certificate or token list is missing or invalid, so that the gateways would fail
    to start."""
    if config.authentication:
        from cluster.access.tokens import load_own_key

        load_own_key(folder / config.authentication.key)
        Users(folder, config.authentication)
    if config.tls:
        watch_certificate(folder, config.tls)


def with_parent_access(config: ClusterConfig, parent: ClusterConfig) -> ClusterConfig:
    """Return `config` with the authentication and TLS files of `parent`, the cluster in the parent folder."""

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
