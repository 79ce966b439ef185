"""The values that a configuration gives the settings, as they may be shown: without any secret."""

import os
from enum import StrEnum
from typing import Any, Final

from msgspec import Struct, to_builtins
from msgspec.structs import replace

from cluster.configuration.cluster_file import (
    Authentication,
    Backup,
    ClusterConfig,
    Endpoint,
    GatewayConfig,
)
from cluster.configuration.genesis_file import takes_unprotected
from cluster.local.directory.hosts import is_ours
from cluster.local.directory.shape import ADMIN_PORT, LOOPBACK
from cluster.local.options.table import SETTINGS
from cluster.runtime import engine
from quarkparsec.chain.genesis import Genesis
from quarkparsec.jsonrpc.policy import LOCALHOST
from quarkparsec.network.urls import shown_url
from quarkparsec.operator_limits import TABLE

USUAL_GATEWAY: Final = GatewayConfig(
    "",
    LOOPBACK,
    SETTINGS["rpc-port"].option["default"],
    Endpoint(LOOPBACK, ADMIN_PORT),
    (LOCALHOST,),
)
_USUAL: Final = ClusterConfig(
    "", "", "", [], [], [USUAL_GATEWAY], authentication=Authentication(), backup=Backup("off")
)
"""The configuration that a start without flags writes, with the defaults for authentication and backups."""

VARIABLES: Final = {engine.VARIABLE: "native", "QUARKPARSEC_OPEN_DEV": "0"}
"""The variables that have no flag, with their defaults."""


class Source(StrEnum):
    """Where a value comes from."""

    DEFAULT = "default"
    FILE = "file"
    REMEMBERED = "remembered"
    FLAG = "flag"
    ENVIRONMENT = "environment"
    CHAIN = "chain"
    UNKNOWN = "unknown"


class Value(Struct, frozen=True):
    """The value of a setting, as JSON has it."""

    value: Any
    source: Source


Values = dict[str, Value]


def configured(config: ClusterConfig, genesis: Genesis) -> Values:
    """Return the settings in `config` and `genesis`. For this machine's further gateways, only the differences from
    the first are listed."""
    first, *others = (
        [gateway for gateway in config.gateways if is_ours(gateway.host)]
        or config.gateways[:1]
        or [USUAL_GATEWAY]
    )
    values = _with_gateway(config, genesis, first)
    for other in others:
        values |= differing(other.name, _with_gateway(config, genesis, other), values)
    for name in ("full_epoch_ms", "heartbeat_ms", "confirmations", "history_ms", "archive"):
        values[f"genesis.{name}"] = Value(getattr(genesis, name), Source.FILE)
    if config.min_epoch_ms is None:
        values["min-epoch-ms"] = Value(genesis.min_epoch_ms, Source.FILE)
    return values


def differing(process: str, own: Values, shared: Values) -> Values:
    """Return those of the `own` values that differ from the `shared` ones, with their names prefixed by `process`."""
    return {
        f"{process}.{name}": value
        for name, value in own.items()
        if name not in shared or value.value != shared[name].value
    }


def from_environment(variable: str, default: object) -> Value:
    """Return the value of the environment `variable`, or else `default`."""
    text = os.environ.get(variable)
    return Value(text, Source.ENVIRONMENT) if text else Value(default, Source.DEFAULT)


def _with_gateway(config: ClusterConfig, genesis: Genesis, gateway: GatewayConfig) -> Values:
    """Return the value and the source of each setting that cluster.json holds, as they apply to `gateway`."""
    own, effective, values = (
        replace(config, gateways=[gateway]),
        _effective(config, genesis, gateway),
        {},
    )
    for name, setting in SETTINGS.items():
        if setting.field and (config.gateways or not setting.field.startswith("gateways.")):
            held = setting.read(own)
            is_usual = held is None or (
                held == setting.read(_USUAL) and setting.field != "authentication"
            )
            value = effective.get(setting.field, list(held) if isinstance(held, tuple) else held)
            values[name] = Value(value, Source.DEFAULT if is_usual else Source.FILE)
    return values


def _effective(config: ClusterConfig, genesis: Genesis, gateway: GatewayConfig) -> dict[str, Any]:
    """Return the effective values of the fields for which that isn't simply what the file has."""
    limits = config.limits_in_force
    limits = replace(limits, proof_window_ms=limits.proofs_ms(is_archive=genesis.archive))
    backup = config.backup or Backup("off")
    apis, ws_apis = (gateway.namespaces(is_socket=is_socket) for is_socket in (False, True))
    return {
        **{f"limits.{name}": limits.written(name) for name in TABLE},
        "limits.history.logs.disable": limits.is_index_disabled,
        "slaves": len(config.slaves),
        "keep_blocks": config.keep_blocks or "all",
        **{f"backup.{name}": value for name, value in to_builtins(backup).items()},
        "backup.recipients": list(backup.public_keys),
        "max_shards": config.max_shards or 0,
        "follow": [shown_url(url) for url in dict.fromkeys(config.follow or ())],
        "authentication": bool(config.authentication),
        "authentication.algorithm": (config.authentication or Authentication()).algorithm,
        "tls": bool(config.tls),
        "gateways.processes": len(gateway.process_names),
        "gateways.origins": sorted(gateway.policy.origins),
        "gateways.ws_origins": sorted(gateway.policy.socket_origins or ()),
        "gateways.apis": "all" if apis is None else list(apis),
        "gateways.ws_apis": "all" if ws_apis is None else list(ws_apis),
        "gateways.page": gateway.has_page,
        "gateways.budget": gateway.client_budget,
        "gateways.allow_unprotected_txs": takes_unprotected(genesis, gateway),
    }
