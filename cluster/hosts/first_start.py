"""Refuses the first start of a host whose master would begin a chain that exists already.

The master would only wait (cluster/master/existing_chain.py), and by then the host has data that a restore refuses.
The launcher can also read the continuous backup, which a master never does.
"""

import os
import time
from typing import Final

from msgspec.structs import replace
from rich.console import Console

from cluster.backups.folder import FolderMissing
from cluster.backups.place import open_place
from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.local.options.checks import warn
from cluster.master.existing_chain import POLL_S, has_root_log, why_chain_exists
from cluster.master.used_place import UsedPlace
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.maintenance.backups.ownership import hidden_by_new_chain
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.settings import parse_bucket_url

OTHER_HOSTS_S: Final = 30
"""How long a host without data waits for the others. After a power cut, all of them start at once."""

_ADVICE: Final = (
    "Restore the chain on each host that lacks it, as docs/how-to/three-hosts.md#new-hosts-from-a-backup says. "
    "Only if the other hosts have made blocks already, it is enough to start them first"
)


def requiring_backup_folder(config: ClusterConfig) -> ClusterConfig:
    """Return the `config` of a new cluster, with `backup.requires_folder` if the first host has that folder now.

    Only then does a missing folder show that a disk isn't mounted. Otherwise, the operator may create it later.
    """
    backup = config.backup
    if not backup or config.follow or parse_bucket_url(backup.to) or not _is_first_host(config):
        return config
    if not os.path.isdir(backup.to):
        return config
    return replace(config, backup=replace(backup, requires_folder=True))


def _is_first_host(config: ClusterConfig) -> bool:
    """Return whether this machine is the host whose master would begin the chain."""
    return is_ours(config.masters[0].host)


def check_begins_no_second_chain(
    console: Console, directory: DataDirectory, identity: Identity
) -> None:
    """Raise Rejected if this host's master has no chain, although one must exist, and no running hosts have it."""
    config = identity.config
    if directory.chains or not any(is_ours(master.host) for master in config.masters):
        return
    # The backup is read first: if the other hosts have just written it, their log is in etcd already.
    hidden, fault = None, None
    try:
        hidden = _hidden_blocks(identity)
    except (QuarkparsecError, OSError) as error:
        fault = error
    refusal = _refusal_of_new_chain(identity, hidden, fault)
    if not (refusal or fault) or has_root_log(identity):
        return
    if refusal is None:  # the leading master keeps trying to reach the place
        warn(
            f"{fault}. If all hosts have lost a chain that is stored there, stop them, and restore it"
        )
        return
    if config.etcd is not None:
        console.print(
            "This host has no chain, and may not begin one. Waiting for the other hosts…"
        )
        deadline_s = time.monotonic() + OTHER_HOSTS_S
        while time.monotonic() < deadline_s:
            time.sleep(POLL_S)
            if has_root_log(identity):
                return
    raise Rejected(refusal)


def _refusal_of_new_chain(
    identity: Identity, hidden: tuple[str, int] | None, fault: Exception | None
) -> str | None:
    """Return why this cluster may not begin a chain, and what to do; None if it may.

    `hidden` is what `_hidden_blocks` has returned, and `fault` what it has raised. If the operator gives up the
    stored blocks, this deletes the note of them, so that the master begins, too.
    """
    config, backup = identity.config, identity.config.backup
    if hidden and backup:
        cause, latest = hidden
        if backup.take_over != latest:
            return (
                f"{cause}. {_ADVICE}. To go on without the stored blocks, set backup.take_over to {latest} in each "
                "host's cluster.json; a new host gets that file by unpacking the bundle with tar"
            )
        UsedPlace(identity).forget()
    if reason := why_chain_exists(identity):
        return f"{reason}. {_ADVICE}. To start over, run quarkparsec new-genesis and new-cluster again"
    if (
        isinstance(fault, FolderMissing)
        and backup
        and backup.requires_folder
        and _is_first_host(config)
    ):
        return f"{fault}. Without the backup, nothing shows whether the chain has begun before"
    return None


def _hidden_blocks(identity: Identity) -> tuple[str, int] | None:
    """Return what `hidden_by_new_chain` finds in the continuous backup. Raises QuarkparsecError, OSError."""
    config, genesis = identity.config, identity.genesis
    # A new follower catches up instead, and a cluster that was made for a restore never begins a chain.
    if not config.backup or config.follow or config.for_restore:
        return None
    repository = Repository(open_place(config.backup.to, identity.folder))
    repository.check_chain(genesis)
    return hidden_by_new_chain(repository, genesis.first_block)
