"""The one table of the launchers' flags: how long each lasts, and which field of cluster.json holds it.

The options and their help (flags.py), what a start writes (changes.py), `quarkparsec settings` and the reference all
follow from it. Flags have the names that geth, anvil or Besu use.
"""

from collections.abc import Mapping
from enum import StrEnum
from functools import partial
from operator import attrgetter
from typing import Any, Final, NamedTuple, get_args

import click
from msgspec import UNSET

from cluster.command_line.command import Option, Switch
from cluster.command_line.options import (
    Account,
    BlockHash,
    GenesisPath,
    Names,
    NumberRange,
    Url,
    UserPath,
)
from cluster.configuration.cluster_file import GATEWAY_PROCESSES_MAX, Algorithm, ClusterConfig
from cluster.limits import START_TIMEOUT_MS
from cluster.local.directory.shape import ADMIN_PORT, LOOPBACK
from cluster.local.options import checks
from cluster.local.sizing.choice import SLAVES_MAX
from cluster.runtime.logs import LEVELS
from quarkparsec.maintenance.backups.settings import KEPT_FULL_BACKUPS_MAX
from quarkparsec.operator_limits import DEFAULT_LIMITS, SWITCH, TABLE


class Lasts(StrEnum):
    """How long the value of a flag holds."""

    FIXED = "set at creation"
    REMEMBERED = "remembered"
    FOLLOWER = "a follower remembers"
    OVERRIDE = "overrides the file once"
    START = "one start"


class Setting(NamedTuple):
    """A row of the table."""

    flags: list[str]
    field: str
    """The path of the value in cluster.json, if that holds it."""
    option: Mapping[str, Any]
    """The arguments of `click.option`."""
    lasts: Lasts = Lasts.START
    heading: str = ""

    @property
    def name(self) -> str:
        """The first flag, without its dashes."""
        return self.flags[0].partition("/")[0].removeprefix("--")

    @property
    def parameter(self) -> str:
        """The name under which a command gets the value."""
        return self.name.replace("-", "_").replace(".", "_")

    def read(self, config: ClusterConfig) -> Any:
        """Return this setting's value in `config`, for gateways that of the first one. None if it isn't set."""
        top, _, inner = self.field.partition(".")
        value = getattr(config, top, None)
        if top == "limits":
            return (value or {}).get(inner)
        if inner:
            value = attrgetter(inner)(value[0] if top == "gateways" else value) if value else None
        return None if value is UNSET else value


def _row(flags: str, meaning: str, otherwise: str = "", **option: Any) -> Setting:
    """Build a row of the table. `flags` may end with ` -> ` and their field. `otherwise` describes the default."""
    flags, _, field = flags.partition(" -> ")
    described = {"help": meaning, "show_default": otherwise or None, "show_envvar": True}
    return Setting(flags.split(), field, {"cls": Option, **described, **option})


_switch: Final = partial(_row, type=bool, cls=Switch, metavar="[=false]")
_names: Final = partial(_row, type=Names())
_path: Final = partial(_row, type=UserPath())

_TABLE: Final = {
    ("The chain and its processes", Lasts.FIXED): [
        _row(
            "--genesis -> genesis",
            "Genesis file, or the name devnet or testnet.",
            "the one in the data directory, else devnet",
            type=GenesisPath(),
        ),
        _row(
            "--dev",
            "A development chain, with the methods of hardhat and anvil: its user may change everything. "
            "Later starts need the flag, too.",
            is_flag=True,
        ),
        _row(
            "--shards",
            "Number of shards of a new chain, a power of two.",
            "from the genesis file",
            type=int,
            callback=checks.shards,
        ),
        _row(
            "--slaves -> slaves",
            "Number of slave processes of a new cluster.",
            "by the cores and the shards",
            type=click.IntRange(1, SLAVES_MAX),
        ),
        _row(
            "--cores",
            "Choose the slaves and gateways of a new cluster or host for this many cores.",
            "those that its affinity and cgroups allow",
            type=click.IntRange(1),
            envvar="QUARKPARSEC_CORES",
        ),
    ],
    ("The chain and its processes", Lasts.REMEMBERED): [
        _row(
            "--replicas -> replicas",
            "How many processes have each piece of data. Three can lose one of them, five can lose two.",
            "1",
            type=click.Choice(["1", "3", "5"]),
            callback=checks.given(int),
        ),
        _row(
            "--gateways -> gateways.processes",
            "Number of gateway processes behind the JSON-RPC port.",
            "by the cores",
            type=click.IntRange(1, GATEWAY_PROCESSES_MAX),
        ),
        _row(
            "--keep-blocks -> keep_blocks",
            "Prune blocks that are older, such as 30d, 12h or 100000, with their receipts and states. "
            "all keeps everything.",
            "all",
            metavar="TIME|NUMBER",
        ),
        _row(
            "--max-shards -> max_shards",
            "Let the autopilot double the shards up to this power of two, while slaves stay idle under a lasting "
            "backlog that more shards could run in parallel. A split can't be undone. With 0, it never splits.",
            "0",
            type=int,
            metavar="N",
            callback=checks.max_shards,
        ),
    ],
    ("The chain and its processes", Lasts.OVERRIDE): [
        _row(
            "--min-epoch-ms -> min_epoch_ms",
            "Minimum time between two blocks.",
            "from cluster.json, or from the genesis file",
            type=click.IntRange(0),
        ),
    ],
    ("The chain and its processes", Lasts.START): [
        _row(
            "--in-memory",
            "A development chain that ends with its process. It needs no data directory.",
            is_flag=True,
        ),
        _row(
            "--start-timeout-s",
            "Seconds to wait for a start that makes no progress.",
            type=NumberRange(1),
            default=START_TIMEOUT_MS / 1000,
        ),
    ],
    ("Clients", Lasts.FOLLOWER): [
        _row(
            "--rpc-port --port --http.port -> gateways.port",
            "Port of the JSON-RPC server. 0: any free one.",
            type=click.IntRange(0, 65_535),
            default=8545,
        ),
        _row(
            "--admin-port -> gateways.admin.port",
            "Port of the admin JSON-RPC server, which asks for a token. 0: any free one.",
            f"{ADMIN_PORT}, or 0 with --port 0 or --in-memory",
            type=click.IntRange(0, 65_535),
        ),
    ],
    ("Clients", Lasts.REMEMBERED): [
        _row(
            "--host --http.addr -> gateways.host",
            "Address on which the JSON-RPC server listens. 0.0.0.0 lets other machines use it.",
            LOOPBACK,
            envvar="QUARKPARSEC_HOST",  # an image sets it, so that it holds whatever the arguments are
        ),
        _names(
            "--http.corsdomain -> gateways.origins",
            "Web pages that may use the node, such as https://app.example. localhost: those of this machine; *: all.",
            "those of --ws.origins, or localhost",
            callback=checks.origins,
        ),
        _names(
            "--ws.origins -> gateways.ws_origins",
            "Web pages that may open a WebSocket.",
            "those of --http.corsdomain",
            callback=checks.origins,
        ),
        _names(
            "--http.vhosts -> gateways.hosts",
            "Names by which clients may call the node, such as that of its container. *: any.",
            "localhost",
            callback=checks.hosts,
        ),
        _names(
            "--http.api -> gateways.apis",
            "Namespaces that the JSON-RPC server has. eth must be among them. "
            "The live page, its faucet and `quarkparsec status` need qp.",
            "those of --ws.api, or all",
            callback=checks.apis,
        ),
        _names(
            "--ws.api -> gateways.ws_apis",
            "Namespaces that WebSockets have. eth must be among them, and the live page needs qp.",
            "those of --http.api",
            callback=checks.apis,
        ),
        _row(
            "--page/--no-page -> gateways.page",
            "Whether browsers get the live page at the JSON-RPC server's URL.",
            "yes",
            default=None,
        ),
        _row(
            "--metrics/--no-metrics -> gateways.metrics",
            "Whether the JSON-RPC server answers GET /metrics, for Prometheus.",
            "yes",
            default=None,
        ),
        _row(
            "--client-budget -> gateways.budget",
            "What one client may spend each second; 0 is no limit.",
            "0 on a loopback address without proxies, else 100000",
            type=click.IntRange(0),
        ),
        _names(
            "--trusted-proxies -> gateways.trusted_proxies",
            "Addresses or networks of proxies whose X-Forwarded-For is trusted, such as 127.0.0.1,10.0.0.0/24. "
            "Limits then count each client behind them. An empty text: none.",
            metavar="ADDRESSES",
            callback=checks.proxies,
        ),
        _switch(
            "--rpc.allow-unprotected-txs -> gateways.allow_unprotected_txs",
            "Whether transactions without a chain id are accepted, as keyless deployments need.",
            "yes for the devnet and with --dev",
        ),
    ],
    ("Following", Lasts.REMEMBERED): [
        _row(
            "--follow -> follow",
            "Follow the chain from this node, and check every block. Can be repeated. "
            "With `URL#token-file=PATH`, its token comes from that file, and can be renewed there.",
            "produce",
            type=Url(),
            multiple=True,
        ),
        _row(
            "--trust -> trust",
            "The first producer, if the genesis file names none.",
            type=Account(),
        ),
        _row(
            "--anchor --trusted-block -> anchor",
            "The hash of a recent block that you trust. A follower shows no blocks until it has that one.",
            type=BlockHash(),
        ),
    ],
    ("Following", Lasts.FIXED): [
        _row(
            "--sync --syncmode",
            "How a new follower begins: with every block, or with the state at a recent one.",
            type=click.Choice(["full", "snap"]),
            default="full",
        ),
    ],
    ("Following", Lasts.START): [
        _row(
            "--clusters",
            "Run this many clusters: the first one, and followers of it, each with its own URL.",
            type=click.IntRange(1, 16),
            default=1,
        ),
        _row(
            "--members",
            "Also run this many followers, and make them the chain's members. That can't be undone.",
            type=click.IntRange(1, 15),
        ),
    ],
    ("Continuous backup", Lasts.REMEMBERED): [
        _row(
            "--backup-to -> backup.to",
            "Keep full backups and all new blocks in this folder, or at s3://BUCKET/PREFIX. off ends that.",
            "off",
            metavar="PLACE",
        ),
        _row(
            "--backup-recipients -> backup.recipients",
            "Encrypt the files to these public keys of age or SSH, with commas or line ends between them.",
            checks.NO_RECIPIENTS,
            metavar="KEYS",
            callback=checks.recipients,
        ),
        _row(
            "--backup-every -> backup.every",
            "Time between two full backups.",
            "1d",
            metavar="TIME",
        ),
        _row(
            "--backup-keep -> backup.keep",
            "How many full backups stay, with all blocks since the oldest of them.",
            "3",
            type=click.IntRange(1, KEPT_FULL_BACKUPS_MAX),
            metavar="N",
        ),
        _row(
            "--backup-wait -> backup.wait",
            "Pruning keeps a block that isn't backed up yet until the block is this old.",
            "1d",
            metavar="TIME",
        ),
        _row(
            "--backup-take-over -> backup.take_over",
            "Begin a new timeline after this one, the latest, although the cluster lacks blocks that the place has.",
            type=click.IntRange(1, 2**61),
            metavar="TIMELINE",
        ),
    ],
    ("Logs", Lasts.START): [
        _row(
            "--log-level",
            "Log messages of this level and above.",
            type=click.Choice(LEVELS[:-1]),
            default="info",
        ),
        _row(
            "--log-format --log.format",
            "Lines for people, or one JSON object per line.",
            type=click.Choice(["text", "json"]),
            default="text",
            envvar="QUARKPARSEC_LOG_FORMAT",
        ),
        _row(
            "--console-level",
            "Also print the processes' log messages of this level and above.",
            type=click.Choice([*LEVELS[:-1], "off"]),
            default="warning",
        ),
        _row("--quiet --silent -q", "Print no line for each block.", is_flag=True),
    ],
    ("Users and TLS", Lasts.REMEMBERED): [
        _switch(
            "--rpc-http-authentication-enabled -> authentication",
            "Whether JSON-RPC, WebSockets and the live page need a token. quarkparsec new-token makes one.",
            "no",
        ),
        _path(
            "--rpc-http-authentication-jwt-public-key-file -> authentication.public_key",
            "Also accept the tokens of this public key, in PEM.",
        ),
        _row(
            "--rpc-http-authentication-jwt-algorithm -> authentication.algorithm",
            f"Algorithm of that key's tokens: {', '.join(get_args(Algorithm))}.",
            "RS256",
            type=click.Choice(get_args(Algorithm)),
            metavar="NAME",
        ),
        _names(
            "--rpc-http-api-methods-no-auth -> authentication.open_methods",
            "Methods that need no token, such as eth_chainId,net_version. An empty text: none.",
            metavar="METHODS",
            callback=checks.methods,
        ),
        _switch(
            "--rpc-http-tls-enabled -> tls",
            "Whether the JSON-RPC port and the admin port speak TLS.",
            "yes with a certificate",
        ),
        _path(
            "--rpc-http-tls-cert-file -> tls.cert",
            "Certificate for TLS and its chain, in PEM. A renewed one is taken without a restart.",
        ),
        _path("--rpc-http-tls-key-file -> tls.key", "Private key of that certificate, in PEM."),
    ],
    ("Limits", Lasts.REMEMBERED): [
        _row(
            f"--{name} -> limits.{name}",
            limit.meaning,
            str(DEFAULT_LIMITS.written(name)),
            metavar=limit.unit.name,
            cls=Switch if limit.unit is SWITCH else Option,
            callback=checks.given(partial(checks.limit, name)),
        )
        for name, (_, limit) in TABLE.items()
    ],
}

SETTINGS: Final = {
    row.name: row._replace(heading=heading, lasts=lasts)
    for (heading, lasts), rows in _TABLE.items()
    for row in rows
}
