"""Changes who may use the JSON-RPC servers. The lists for HTTP and for WebSockets depend on each other."""

from __future__ import annotations

from typing import Any, Final

import msgspec

from cluster.configuration.cluster_file import ClusterConfig, GatewayConfig
from cluster.local.options.checks import warn
from quarkparsec.jsonrpc.policy import LOCALHOST, is_origin_allowed

_LISTS: Final = {
    "apis": ("--http.api", "ws_apis"),
    "ws_apis": ("--ws.api", "apis"),
    "origins": ("--http.corsdomain", "ws_origins"),
    "ws_origins": ("--ws.origins", "origins"),
}
"""For each list: its flag, and its counterpart for the other protocol."""


def with_rules(config: ClusterConfig, rules: dict[str, Any]) -> ClusterConfig:
    """A copy of the configuration with other rules for its clients. Gateways that a user has added stay as they
    are."""
    ours, added = config.gateways[: config.replicas], config.gateways[config.replicas :]
    narrowed = [_narrowed(gateway, rules) for gateway in ours]
    for name, kept in dict.fromkeys(each for lists in narrowed for each in lists.items()):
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
    """The stored lists that lose entries, because only their counterpart is given and lacks those.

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
    """The entries that a list names, or covers with `*` or `localhost`."""
    listed = frozenset(map(str.lower, by))
    return tuple([each for each in entries if is_origin_allowed(each, listed)])


def _has_usual_origins(gateway: GatewayConfig) -> bool:
    return gateway.origins == (LOCALHOST,) and gateway.ws_origins is msgspec.UNSET


def _changed(gateway: GatewayConfig, rules: dict[str, Any]) -> GatewayConfig:
    if _has_usual_origins(gateway) and "ws_origins" in rules:
        rules = {"origins": None} | rules  # HTTP has no list of its own, so it shares this one
    return msgspec.structs.replace(gateway, **rules)
