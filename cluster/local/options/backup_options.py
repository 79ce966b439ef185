"""The flags of the continuous backup, and what a start checks of them."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from msgspec import UNSET
from msgspec.structs import replace

from cluster.backups.encryption import Recipients
from cluster.backups.place import open_place
from cluster.configuration.cluster_file import Backup, ClusterConfig
from cluster.local.options.checks import warn
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import InvalidInput, Unavailable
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
    if before.is_plain_on_purpose and fields.get("to", before.to) != before.to:
        before = replace(before, recipients=None)  # that choice was made for the former place
    return replace(config, backup=replace(before, **fields))


def check_recipients(config: ClusterConfig) -> None:
    """Raise InvalidInput if a public key is malformed, or the library for it is missing."""
    if config.backup and config.backup.recipients:
        Recipients(config.backup.recipients)


def check_backup_settings(config: ClusterConfig, data_dir: Path) -> None:
    """Raise InvalidInput if the backup settings can never work. The destination isn't contacted."""
    check_recipients(config)
    if config.backup:
        open_place(config.backup.to, data_dir)
        _check_is_outside(config.backup.to, Path(os.path.abspath(data_dir)), os.path.abspath)


def check_can_back_up(
    config: ClusterConfig, genesis: Genesis, data_dir: Path, *, before: ClusterConfig
) -> None:
    """Raise InvalidInput or Rejected unless the cluster can have its backup.

    Only a destination that differs from `before` is contacted. A configured one may be unreachable, and must not keep
    the chain from starting.
    """
    if not config.backup:
        return
    if genesis.development:
        raise InvalidInput(
            "a development chain can be reverted, so it has no continuous backup; use quarkparsec backup"
        )
    check_backup_settings(config, data_dir)
    if not before.backup or before.backup.to != config.backup.to:
        _check_is_outside(config.backup.to, data_dir.resolve(), os.path.realpath)
        try:
            repository = Repository(open_place(config.backup.to, data_dir))
            repository.check_chain(genesis)
            if config.backup.recipients is None:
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
