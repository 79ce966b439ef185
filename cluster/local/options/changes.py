"""Writes the remembered flags into the fields of cluster.json that the table names."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from msgspec import UNSET
from msgspec.structs import replace

from cluster.configuration.cluster_file import ClusterConfig, GatewayConfig
from cluster.disk import bounded
from cluster.disk.durable import delete_file, write_file
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import with_gateway_processes
from cluster.local.options.access_options import with_tls, with_users
from cluster.local.options.backup_options import with_backup
from cluster.local.options.checks import warn
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.jsonrpc.policy import LOCALHOST, is_origin_allowed
from quarkparsec.operator_limits import DEFAULT_LIMITS, read_limits
from quarkparsec.root.retention import parse_retention

OVERRIDE_FILE: Final = "pace-override.json"

_LISTS: Final = {
    "apis": ("--http.api", "ws_apis"),
    "ws_apis": ("--ws.api", "apis"),
    "origins": ("--http.corsdomain", "ws_origins"),
    "ws_origins": ("--ws.origins", "origins"),
}
"""For each list: its flag, and its counterpart for the other protocol."""


def with_changes(config: ClusterConfig, changes: Mapping[str, Any], folder: Path) -> ClusterConfig:
    """Return `config` with `changes` applied, which maps fields of cluster.json to values. `folder` is the data
    directory.

    Defaults are left out, so that earlier releases can read it. Raises InvalidInput, also for a file that it names.
    """
    rest = dict(changes)

    def take(prefix: str) -> dict[str, Any]:
        return {
            field.removeprefix(prefix): rest.pop(field)
            for field in [*rest]
            if field.startswith(prefix)
        }

    config = with_gateway_processes(config, rest.pop("gateways.processes", None))
    config = with_rules(config, take("gateways."))
    config = with_users(config, rest.pop("authentication", None), take("authentication."), folder)
    config = with_tls(config, rest.pop("tls", None), take("tls."), folder)
    config = with_backup(config, take("backup."))
    if given := take("limits."):
        limits = {**(config.limits or {}), **given}.items()
        changed = {
            name: value for name, value in limits if read_limits({name: value}) != DEFAULT_LIMITS
        }
        rest["limits"] = changed or UNSET
    if "keep_blocks" in rest and parse_retention(rest["keep_blocks"]) is None:
        rest["keep_blocks"] = UNSET
    if "max_shards" in rest:
        rest["autopilot"] = True
    return replace(config, **rest)


class Override(NamedTuple):
    """The `--min-epoch-ms` of one start, and the value that it hides.

    The flag holds for one start, but the operator's own `min_epoch_ms` in cluster.json lasts. The processes read both
    from that field, so OVERRIDE_FILE remembers which is which.
    """

    flag_ms: int
    own_ms: int | None
    """What cluster.json would say without it."""


def configured_min_epoch_ms(folder: Path, configured_ms: int | None) -> int | None:
    """Return the operator's own `min_epoch_ms`: `configured_ms`, unless the last start's flag put that into
    cluster.json."""
    with suppress(OSError, InvalidInput, *MALFORMED):
        last = read_typed_json(bounded.read_file(folder / OVERRIDE_FILE, bounded.NOTE), Override)
        return last.own_ms if last.flag_ms == configured_ms else configured_ms
    return configured_ms


def record(folder: Path, override: Override | None, rollback: Rollback) -> None:
    """Save this start's `override`, or delete the file if there is none. Raises OSError."""
    path = folder / OVERRIDE_FILE
    if override is not None:
        rollback.watch(path)
        write_file(path, msgspec.json.encode(override))
    elif path.exists():
        rollback.watch(path)
        delete_file(path)


def with_rules(config: ClusterConfig, rules: dict[str, Any]) -> ClusterConfig:
    """Return `config` with the gateways' access `rules` changed. Gateways that a user has added are unchanged."""
    ours, added = config.gateways[: config.replicas], config.gateways[config.replicas :]
    narrowed = [_narrowed(gateway, rules) for gateway in ours]
    for name, kept in dict.fromkeys(item for lists in narrowed for item in lists.items()):
        flag, other = _LISTS[name]
        warn(
            f"{_LISTS[other][0]} also narrows {flag}, to {','.join(kept) or 'nothing'}; "
            "give both to keep them apart"
        )
    changed = [
        _changed(gateway, rules | lists) for gateway, lists in zip(ours, narrowed, strict=True)
    ]
    return msgspec.structs.replace(config, gateways=[*changed, *added])


def _narrowed(gateway: GatewayConfig, rules: dict[str, Any]) -> dict[str, Any]:
    """Return the lists of `gateway` that lose entries because `rules` restrict only their counterpart for the other
    protocol.

    Whoever closes something with one flag must not find it open through the other protocol, on the same port.
    """
    lists = {}
    for name, (_, other) in _LISTS.items():
        stored, given = getattr(gateway, name), rules.get(other, ())
        is_own = stored and not (name == "origins" and _has_usual_origins(gateway))
        is_left_out = other in rules and name not in rules
        if is_own and is_left_out and (kept := _allowed(stored, given)) != stored:
            lists[name] = tuple(dict.fromkeys(kept + _allowed(given, stored)))
    return lists


def _allowed(entries: tuple[str, ...], by: tuple[str, ...]) -> tuple[str, ...]:
    """Return the `entries` that the list `by` names, or covers with `*` or `localhost`."""
    listed = frozenset(map(str.lower, by))
    return tuple([entry for entry in entries if is_origin_allowed(entry, listed)])


def _has_usual_origins(gateway: GatewayConfig) -> bool:
    return gateway.origins == (LOCALHOST,) and gateway.ws_origins is msgspec.UNSET


def _changed(gateway: GatewayConfig, rules: dict[str, Any]) -> GatewayConfig:
    if _has_usual_origins(gateway) and "ws_origins" in rules:
        rules = {"origins": None} | rules  # HTTP has no list of its own, so it shares this one
    return msgspec.structs.replace(gateway, **rules)
