"""Writes the remembered flags into the fields of cluster.json that the table names."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from msgspec import UNSET
from msgspec.structs import replace

from cluster.configuration.cluster_file import ClusterConfig
from cluster.local.directory.shape import with_gateway_processes
from cluster.local.options.access_options import with_tls, with_users
from cluster.local.options.backup_options import with_backup
from cluster.local.options.client_rules import with_rules
from quarkparsec.operator_limits import DEFAULT_LIMITS, read_limits
from quarkparsec.root.retention.window import parse_retention


def with_changes(config: ClusterConfig, changes: Mapping[str, Any], folder: Path) -> ClusterConfig:
    """A copy of the configuration of the data directory `folder`, with these values by their fields.

    Defaults are left out, so that earlier releases can read it. Raises InvalidInput, also for a file that it names.
    """
    rest = dict(changes)

    def take(prefix: str) -> dict[str, Any]:
        return {it.removeprefix(prefix): rest.pop(it) for it in [*rest] if it.startswith(prefix)}

    config = with_gateway_processes(config, rest.pop("gateways.processes", None))
    config = with_rules(config, take("gateways."))
    config = with_users(config, rest.pop("authentication", None), take("authentication."), folder)
    config = with_tls(config, rest.pop("tls", None), take("tls."), folder)
    config = with_backup(config, take("backup."))
    if given := take("limits."):
        limits = {**(config.limits or {}), **given}.items()
        changed = {name: it for name, it in limits if read_limits({name: it}) != DEFAULT_LIMITS}
        rest["limits"] = changed or UNSET
    if "keep_blocks" in rest and parse_retention(rest["keep_blocks"]) is None:
        rest["keep_blocks"] = UNSET
    if "max_shards" in rest:
        rest["autopilot"] = True
    return replace(config, **rest)
