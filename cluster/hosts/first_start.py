"""The check that keeps hosts without data from beginning a chain anew, while its continuous backup has blocks."""

import time
from contextlib import closing
from typing import Final

from rich.console import Console

from cluster.backups.place import open_place
from cluster.bus.identity import Identity
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.master.consensus.etcd_client import Etcd, etcd_access
from cluster.master.consensus.etcd_log import EtcdLog
from quarkparsec.errors import QuarkparsecError
from quarkparsec.maintenance.backups.ownership import BehindBackup, check_new_chain_hides_nothing
from quarkparsec.maintenance.backups.repository import Repository

OTHER_HOSTS_S: Final = 30
"""How long a host without data waits for the others. After a power cut, all of them start at once."""

_POLL_S: Final = 0.5


def check_begins_no_second_chain(
    console: Console, directory: DataDirectory, identity: Identity
) -> None:
    """Raise BehindBackup if this host's master has no chain, the backup has one, and no running hosts have it."""
    config = identity.config
    has_master = any(is_ours(master.host) for master in config.masters)
    if directory.chains or config.follow or not has_master:
        return
    # The backup is read first: if the other hosts have just written it, their log is in etcd already.
    if (refusal := _refusal_of_new_chain(identity)) is None or _has_root_log(identity):
        return
    if config.etcd is not None:
        console.print(
            "The backup has blocks, but this host has none. Waiting for the other hosts…"
        )
        deadline_s = time.monotonic() + OTHER_HOSTS_S
        while time.monotonic() < deadline_s:
            time.sleep(_POLL_S)
            if _has_root_log(identity):
                return
    raise BehindBackup(f"{refusal}. If other hosts have the chain, start them first")


def _refusal_of_new_chain(identity: Identity) -> BehindBackup | None:
    """Return why the backup allows no new chain; None if it does, or if it can't be read."""
    if not (backup := identity.config.backup):
        return None
    genesis = identity.genesis
    try:
        repository = Repository(open_place(backup.to, identity.folder))
        repository.check_chain(genesis)
        check_new_chain_hides_nothing(repository, genesis.first_block, backup.take_over or 0)
    except BehindBackup as refusal:
        return refusal
    except QuarkparsecError, OSError:  # the leading master reports such a fault, and keeps trying
        pass
    return None


def _has_root_log(identity: Identity) -> bool:
    """Return whether etcd answers, and a master has written this chain's log there."""
    try:
        if (access := etcd_access(identity, tries_all_hosts=True)) is None:
            return False
        with closing(Etcd(access)) as etcd:
            return EtcdLog(etcd, identity.genesis.hash).state().last is not None
    except QuarkparsecError:
        return False
