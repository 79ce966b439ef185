"""The flags of the continuous backup, and what a start checks of them."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import replace

from cluster.backups.place import open_place
from cluster.configuration.cluster_file import Backup, ClusterConfig
from cluster.local.options.checks import NO_RECIPIENTS, warn
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.maintenance.backups.ownership import check_new_chain_hides_nothing
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.settings import parse_bucket_url

OFF: Final = "off"


def with_backup(config: ClusterConfig, fields: dict[str, Any]) -> ClusterConfig:
    """Return `config` with these `fields` of `backup` changed. Raises InvalidInput."""
    place = fields.get("to")
    if place == OFF:
        return replace(config, backup=UNSET)
    if place and parse_bucket_url(place) is None:
        fields = fields | {"to": os.path.abspath(os.path.expanduser(place))}
    if not fields:
        return config
    before = config.backup or Backup("")
    if fields.get("recipients") == ():
        _check_may_be_empty(before)
    elif fields.get("recipients") == (NO_RECIPIENTS,):
        fields = fields | {"recipients": None}
    if fields.get("to", before.to) != before.to:
        # Both were about the former place.
        before = replace(before, take_over=UNSET, requires_folder=UNSET)
    return replace(config, backup=replace(before, **fields))


def _check_may_be_empty(before: Backup) -> None:
    """Raise InvalidInput if an empty `--backup-recipients` would end the encryption of the backup `before`.

    An empty text is what a shell makes of a variable that isn't set.
    """
    if before.public_keys:
        raise InvalidInput(
            "--backup-recipients is empty, but the backup is encrypted; name the keys, or leave the flag out to keep "
            f"them. To end the encryption, give {NO_RECIPIENTS}, and another --backup-to"
        )
    warn("--backup-recipients is empty, so the backup isn't encrypted")


def check_recipients(config: ClusterConfig) -> None:
    """Raise InvalidInput if a public key is malformed, or the library for it is missing."""
    if config.backup and config.backup.public_keys:
        from cluster.backups.encryption import Recipients  # it would delay every other start

        Recipients(config.backup.public_keys)


def check_backup_settings(config: ClusterConfig, data_dir: Path) -> None:
    """Raise InvalidInput if the backup settings can never work. The destination isn't contacted."""
    check_recipients(config)
    if config.backup:
        open_place(config.backup.to, data_dir)
        _check_is_outside(config.backup.to, Path(os.path.abspath(data_dir)), os.path.abspath)


def check_can_back_up(
    config: ClusterConfig,
    genesis: Genesis,
    data_dir: Path,
    *,
    before: ClusterConfig,
    is_new: bool = False,
) -> None:
    """Raise InvalidInput or Rejected unless the cluster can have its backup. `is_new`: it has no chain yet.

    The place is contacted only for a new chain, or if the place or its encryption differs from `before`. Otherwise it
    may be unreachable, and must not keep the chain from starting.
    """
    if not config.backup:
        return
    if genesis.development:
        raise InvalidInput(
            "a development chain can be reverted, so it has no continuous backup; use quarkparsec backup"
        )
    check_backup_settings(config, data_dir)
    backup, former = config.backup, before.backup or Backup("")
    loses_keys = former.public_keys and not backup.public_keys
    starts_over = is_new and not config.follow  # a new follower catches up instead
    if not (starts_over or loses_keys or former.to != backup.to):
        return
    _check_is_outside(backup.to, data_dir.resolve(), os.path.realpath)
    try:
        repository = Repository(open_place(backup.to, data_dir))
        repository.check_chain(genesis)
        if starts_over:
            check_new_chain_hides_nothing(repository, genesis.first_block, backup.take_over or 0)
        if not backup.public_keys:
            repository.check_is_unencrypted()
    except Unavailable as error:
        warn(f"{error}; the cluster starts, and keeps trying to store its backup there")


def _check_is_outside(place: str, data_dir: Path, resolve: Callable[[Path], str]) -> None:
    if parse_bucket_url(place) is None and Path(resolve(data_dir / place)).is_relative_to(
        data_dir
    ):
        raise InvalidInput(
            f"{place} is in the data directory, and would be lost with it; choose another --backup-to"
        )
