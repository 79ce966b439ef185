"""Keeps a master without a database from beginning a chain that exists already, and so from revoking its receipts."""

import asyncio
import logging
from contextlib import closing
from typing import Final

from cluster.bus.identity import Identity
from cluster.master.consensus.etcd_client import Etcd, etcd_access
from cluster.master.consensus.etcd_log import EtcdLog
from cluster.master.used_place import UsedPlace
from quarkparsec.errors import QuarkparsecError, Rejected

POLL_S: Final = 0.5

log = logging.getLogger("master")


def why_chain_exists(identity: Identity) -> str | None:
    """Return what shows in the data directory that the chain has begun elsewhere; None if nothing does."""
    config = identity.config
    if config.for_restore:
        return "this cluster was made with --for-restore, but this host has restored nothing"
    # A new follower catches up instead.
    if config.backup and not config.follow and UsedPlace(identity).is_noted():
        return f"this cluster has stored a chain in {config.backup.to}, but this host has none"
    return None


def has_root_log(identity: Identity) -> bool:
    """Return whether etcd answers, and a master has written this chain's log there."""
    try:
        if (access := etcd_access(identity, tries_all_hosts=True)) is None:
            return False
        with closing(Etcd(access)) as etcd:
            return EtcdLog(etcd, identity.genesis.hash).state().last is not None
    except QuarkparsecError:
        return False


async def until_database_may_be_made(identity: Identity, name: str) -> None:
    """Wait until master `name` has a database, or would not begin a second chain with a new one.

    If the chain exists, another master must have it. Raises Rejected if there is no other.
    """
    if (identity.folder / name).exists() or (reason := why_chain_exists(identity)) is None:
        return
    if identity.config.etcd is None:
        raise Rejected(f"{reason}; get the chain back with `quarkparsec restore`")
    if not await asyncio.to_thread(has_root_log, identity):
        log.warning("%s; waiting for a master that has the chain. If none has, restore it", reason)
        while not await asyncio.to_thread(has_root_log, identity):  # noqa: ASYNC110 - etcd may be down
            await asyncio.sleep(POLL_S)
