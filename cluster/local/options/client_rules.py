"""Options of the launcher that say who may use the JSON-RPC servers. They have the names that geth or anvil uses.

They are kept in cluster.json, so a later start needs them only to change something.
"""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

import click
import msgspec

from cluster.command_line.command import Switch
from cluster.command_line.options import Names, together
from cluster.configuration.cluster_file import ClusterConfig, GatewayConfig
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.policy import ANY, LOCALHOST, is_origin_allowed
from quarkparsec.jsonrpc.proxies import parse_proxies

_LISTS: Final = {
    "apis": ("--http.api", "ws_apis"),
    "ws_apis": ("--ws.api", "apis"),
    "origins": ("--http.corsdomain", "ws_origins"),
    "ws_origins": ("--ws.origins", "origins"),
}
"""For each list: its flag, and its counterpart for the other protocol."""


class ClientRules(NamedTuple):
    """What the user asked for. None leaves a setting as it was."""

    host: str | None = None
    """Where the servers listen."""
    origins: tuple[str, ...] | None = None
    hosts: tuple[str, ...] | None = None
    apis: tuple[str, ...] | None = None
    budget: int | None = None
    page: bool | None = None
    metrics: bool | None = None
    trusted_proxies: tuple[str, ...] | None = None
    allow_unprotected_txs: bool | None = None
    ws_origins: tuple[str, ...] | None = None
    ws_apis: tuple[str, ...] | None = None


def with_rules(config: ClusterConfig, rules: ClientRules) -> ClusterConfig:
    """A copy of the configuration with other rules for its clients. Gateways that a user has added stay as they
    are."""
    ours, added = config.gateways[: config.replicas], config.gateways[config.replicas :]
    narrowed = [_narrowed(gateway, rules) for gateway in ours]
    for name, kept in dict.fromkeys(each for lists in narrowed for each in lists.items()):
        flag, other = _LISTS[name]
        _warn(
            f"{_LISTS[other][0]} also narrows {flag}, to {','.join(kept) or 'nothing'}; "
            "give both to keep them apart"
        )
    changed = [
        _changed(gateway, rules._replace(**lists))
        for gateway, lists in zip(ours, narrowed, strict=True)
    ]
    return msgspec.structs.replace(config, gateways=[*changed, *added])


def _narrowed(gateway: GatewayConfig, rules: ClientRules) -> dict[str, Any]:
    """The stored lists that lose entries, because only their counterpart is given and lacks those.

    Whoever closes something with one flag must not find it open through the other protocol, on the same port.
    """
    lists = {}
    for name, (_, other) in _LISTS.items():
        stored, given = getattr(gateway, name), getattr(rules, other)
        is_own = stored and not (name == "origins" and _has_usual_origins(gateway))
        is_left_out = given is not None and getattr(rules, name) is None
        if is_own and is_left_out and (kept := _allowed(stored, given)) != stored:
            lists[name] = tuple(dict.fromkeys(kept + _allowed(given, stored)))
    return lists


def _allowed(entries: tuple[str, ...], by: tuple[str, ...]) -> tuple[str, ...]:
    """The entries that a list names, or covers with `*` or `localhost`."""
    listed = frozenset(map(str.lower, by))
    return tuple([each for each in entries if is_origin_allowed(each, listed)])


def _has_usual_origins(gateway: GatewayConfig) -> bool:
    return gateway.origins == (LOCALHOST,) and gateway.ws_origins is msgspec.UNSET


def _changed(gateway: GatewayConfig, rules: ClientRules) -> GatewayConfig:
    asked = {name: value for name, value in rules._asdict().items() if value is not None}
    if _has_usual_origins(gateway) and rules.ws_origins is not None:
        asked.setdefault("origins", None)  # HTTP has no list of its own, so it shares this one
    return msgspec.structs.replace(gateway, **asked)


def _with_localhost(_: object, __: object, hosts: tuple[str, ...] | None) -> object:
    """Programs on this machine can always name it."""
    for host in hosts or ():
        if "://" in host or re.fullmatch(r"[^:]+:\d+", host):
            _warn(f"--http.vhosts takes names without scheme and port, so {host} matches nothing")
    return tuple(dict.fromkeys((LOCALHOST, *hosts))) if hosts else hosts


def _check_origins(_: object, __: object, origins: tuple[str, ...] | None) -> object:
    for origin in origins or ():
        if "://" not in origin and origin not in (ANY, LOCALHOST, "null"):
            _warn(
                f"browsers send origins with a scheme, such as https://{origin}, so {origin} matches nothing"
            )
    return origins


def _warn(message: str) -> None:
    click.echo(f"Warning: {message}", err=True)


def _check_apis(_: object, option: click.Parameter, apis: tuple[str, ...] | None) -> object:
    if apis is not None:
        # This loads all that a gateway needs.
        from quarkparsec.jsonrpc.methods.table import lacking_namespaces

        if "eth" not in apis:
            raise click.BadParameter("eth must be among them")
        if lacking := lacking_namespaces(apis):
            _warn(f"{option.opts[0]}: {lacking}")
        # Otherwise each gateway would repeat the warning at every start.
        return tuple([each for each in apis if not lacking_namespaces([each])])
    return apis


def _check_proxies(_: object, __: object, proxies: tuple[str, ...] | None) -> object:
    try:
        parse_proxies(proxies or ())
    except InvalidInput as error:
        raise click.BadParameter(str(error)) from error
    return proxies


rule_options: Final = together(
    click.option(
        "--host",
        "--http.addr",
        "host",
        envvar="QUARKPARSEC_HOST",  # an image sets it, so that it holds whatever the arguments are
        show_envvar=True,
        help="Address on which the JSON-RPC server listens. 0.0.0.0 lets other machines use it.",
        show_default="as before, or 127.0.0.1",
    ),
    click.option(
        "--http.corsdomain",
        "origins",
        type=Names(),
        callback=_check_origins,
        help="Web pages that may use the node, such as https://app.example. localhost: those of this machine; "
        "*: all.",
        show_default="as before, or those of --ws.origins, or localhost",
    ),
    click.option(
        "--ws.origins",
        "ws_origins",
        type=Names(),
        callback=_check_origins,
        help="Web pages that may open a WebSocket.",
        show_default="as before, or those of --http.corsdomain",
    ),
    click.option(
        "--http.vhosts",
        "hosts",
        type=Names(),
        callback=_with_localhost,
        help="Names by which clients may call the node, such as that of its container. *: any.",
        show_default="as before, or localhost",
    ),
    click.option(
        "--http.api",
        "apis",
        type=Names(),
        callback=_check_apis,
        help="Namespaces that the JSON-RPC server has. eth must be among them. "
        "The live page, its faucet and `quarkparsec status` need qp.",
        show_default="as before, or those of --ws.api, or all",
    ),
    click.option(
        "--ws.api",
        "ws_apis",
        type=Names(),
        callback=_check_apis,
        help="Namespaces that WebSockets have. eth must be among them, and the live page needs qp.",
        show_default="as before, or those of --http.api",
    ),
    click.option(
        "--page/--no-page",
        default=None,
        help="Whether browsers get the live page at the JSON-RPC server's URL.",
        show_default="as before, or they do",
    ),
    click.option(
        "--client-budget",
        "budget",
        type=click.IntRange(0),
        help="What one client may spend each second; 0 is no limit.",
        show_default="as before, or 0 on a loopback address without proxies, else 100000",
    ),
    click.option(
        "--trusted-proxies",
        type=Names(),
        metavar="ADDRESSES",
        callback=_check_proxies,
        help="Addresses or networks of proxies whose X-Forwarded-For is believed, such as 127.0.0.1,10.0.0.0/24. "
        "Limits then count each client behind them. An empty text: none.",
        show_default="as before, or none",
    ),
    click.option(
        "--metrics/--no-metrics",
        default=None,
        help="Whether the JSON-RPC server answers GET /metrics, for Prometheus.",
        show_default="as before, or yes",
    ),
    click.option(
        "--rpc.allow-unprotected-txs",
        "allow_unprotected_txs",
        type=bool,
        cls=Switch,
        metavar="[=false]",
        help="Whether transactions without a chain id are accepted, as keyless deployments need.",
        show_default="as before, or yes for the devnet and with --dev",
    ),
)


def rules_of(options: dict[str, Any]) -> ClientRules:
    """Take these options out of a command's options."""
    return ClientRules(*(options.pop(name) for name in ClientRules._fields))
