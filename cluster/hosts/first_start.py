"""Refuses the first start of a host whose master would begin a chain that exists already.

The master would only wait (cluster/master/existing_chain.py), and by then the host has data that a restore refuses.
The launcher can also read the continuous backup, which a master never does.
"""

import time
from typing import Final

from rich.console import Console

from cluster.backups.place import open_place
from cluster.bus.identity import Identity
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.layout import DataDirectory
from cluster.master.existing_chain import POLL_S, has_root_log, why_chain_exists
from cluster.master.used_place import UsedPlace
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.maintenance.backups.ownership import hidden_by_new_chain
from quarkparsec.maintenance.backups.repository import Repository

OTHER_HOSTS_S: Final = 30
"""How long a host without data waits for the others. After a power cut, all of them start at once."""

_ADVICE: Final = (
    "Restore the chain on each host that lacks it, as docs/how-to/three-hosts.md#new-hosts-from-a-backup says. "
    "Only if the other hosts have made blocks already, it is enough to start them first"
)


def check_begins_no_second_chain(
    console: Console, directory: DataDirectory, identity: Identity
) -> None:
    """Raise Rejected if this host's master has no chain, although one must exist, and no running hosts have it."""
    config = identity.config
    if directory.chains or not any(is_ours(master.host) for master in config.masters):
        return
    # The backup is read first: if the other hosts have just written it, their log is in etcd already.
    if (refusal := _refusal_of_new_chain(identity)) is None or has_root_log(identity):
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


def _refusal_of_new_chain(identity: Identity) -> str | None:
    """Return why this cluster may not begin a chain, and what to do; None if it may.

    If the operator gives up the stored blocks, this deletes the note of them, so that the master begins, too.
    """
    backup = identity.config.backup
    # Taking the backup over wouldn't let a cluster start that was made for a restore.
    if backup and not identity.config.for_restore and (hidden := _hidden_blocks(identity)):
        cause, latest = hidden
        if backup.take_over != latest:
            return (
                f"{cause}. {_ADVICE}. To go on without the stored blocks, set backup.take_over to {latest} in each "
                "host's cluster.json; a new host gets that file by unpacking the bundle with tar"
            )
        UsedPlace(identity).forget()
    if reason := why_chain_exists(identity):
        return f"{reason}. {_ADVICE}. To start over, run quarkparsec new-genesis and new-cluster again"
    return None


def _hidden_blocks(identity: Identity) -> tuple[str, int] | None:
    """Return what `hidden_by_new_chain` finds in the continuous backup; None if that can't be read."""
    config, genesis = identity.config, identity.genesis
    if not config.backup or config.follow:  # a new follower catches up instead
        return None
    try:
        repository = Repository(open_place(config.backup.to, identity.folder))
        repository.check_chain(genesis)
        return hidden_by_new_chain(repository, genesis.first_block)
    except QuarkparsecError, OSError:  # the leading master reports such a fault, and keeps trying
        return None
