"""The file that tells every process of a cluster where the others are.

The docstrings of the fields are the manual's reference of that file: `scripts/write-references` copies them to
docs/reference/cluster-json.md.

A process keeps its data in a folder of its own beside this file: `master-0/`, `slave-0/`.

A single master needs no etcd. If it is started by hand, the first gateway is part of its process, unless that has
several. Several masters keep their log in etcd (quarkparsec/root/root_log.py), and no gateway is part of them.

Which slave holds which shard, and which slaves have joined or left, is stored beside the root chain
(quarkparsec/root/topology.py). The master tells the other processes.
"""

import re
import secrets
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Final, Literal

import msgspec

from cluster.disk import bounded
from cluster.disk.checkpoint import is_database
from cluster.disk.durable import write_file
from quarkparsec.chain.genesis.values import read_checked_address
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import parse_data
from quarkparsec.codec.text import plain_json, with_line
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.jsonrpc.limits import RPC_BUDGET_PER_SECOND
from quarkparsec.jsonrpc.policy import LOCALHOST, AccessPolicy, is_loopback, parse_proxies
from quarkparsec.maintenance.backups.settings import check_backup, split_keys
from quarkparsec.maintenance.migration.files import current_config
from quarkparsec.network.urls import check_url, may_have_secret
from quarkparsec.operator_limits import Limits, Written, read_limits
from quarkparsec.replication.placement.control_plane import Learner
from quarkparsec.root.retention import Retention, parse_retention
from quarkparsec.root.topology import SlavePlace
from quarkparsec.types import Hash32, Recipient
from quarkparsec.versions import FIRST_FORMAT, check_format
from quarkparsec.wire.autopilot import AutopilotSettings, check_max_shards
from quarkparsec.wire.session import SECRET_BYTES

CONFIG_FILE: Final = "cluster.json"

GATEWAY_PROCESSES_MAX: Final = 32
"""The gateway processes behind one port. Each is sent every root block, and has a connection to every slave."""

SECRETS_MAX: Final = 4
"""The secrets in one file. A rotation needs two, and an aborted rotation may have left more."""

_PORTS: Final = range(1, 65_536)
_NAME: Final = re.compile(r"[^\x00-\x1f\x7f-\x9f]+")
ALL_ADDRESSES: Final = ("0.0.0.0", "::")  # noqa: S104 - they are only recognised


class Endpoint(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where a process listens for the others."""

    host: str
    port: int

    @property
    def url(self) -> str:
        """The URL, if it is a server for HTTP."""
        return f"http://{f'[{self.host}]' if ':' in self.host else self.host}:{self.port}"


class ProcessConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One process: its name, and where it listens."""

    name: str
    """A name that no other process of the cluster has, such as `slave-0`. It isn't empty, and has no control
    characters."""
    host: str
    """The address on which the process listens."""
    port: int
    """The port on which it listens: a gateway for JSON-RPC, a master or a slave for the other processes."""


class MasterConfig(ProcessConfig, frozen=True, forbid_unknown_fields=True):
    """One master. It listens only while it leads."""


class SlaveConfig(ProcessConfig, frozen=True, forbid_unknown_fields=True):
    """One slave."""


def _list_in_force(
    of_http: tuple[str, ...] | None,
    of_sockets: tuple[str, ...] | msgspec.UnsetType,
    *,
    is_socket: bool,
) -> tuple[str, ...] | None:
    """Return the effective list for WebSockets (`is_socket`) or for HTTP. If only one list is set, it applies to
    both."""
    if of_sockets is msgspec.UNSET:
        return of_http
    return of_sockets if is_socket or of_http is None else of_http


class GatewayConfig(ProcessConfig, frozen=True, forbid_unknown_fields=True):
    """One gateway. It serves JSON-RPC at its own address, and the admin methods at another one."""

    admin: Endpoint
    """The `host` and the `port` of its admin port."""
    origins: tuple[str, ...] | None = ()
    """The web pages that may use it, such as `"https://app.example"`. `"*"` is all, and `"localhost"` all that this
    machine serves. With `null`, `ws_origins` applies."""
    hosts: tuple[str, ...] = (LOCALHOST,)
    """The names by which clients may call it, beside IP addresses and its `host`. `"*"` is all."""
    apis: tuple[str, ...] | None = None
    """The namespaces that it serves, such as `["eth", "net"]`. With `null`, `ws_apis` applies, or else all."""
    budget: int | None = None
    """What a client may spend each second; 0 is no limit. `null` is the usual budget, or no limit if `host` is a
    loopback address and no proxy is trusted."""
    page: bool = True
    """Whether browsers get the live page. That needs `qp` among the `apis` and the `ws_apis`."""
    metrics: bool = True
    """Whether it answers `GET /metrics`."""
    own_process: bool | msgspec.UnsetType = msgspec.UNSET
    """If `true`, a single master serves only this gateway's admin port, and `python -m cluster gateway` serves the
    other one."""
    trusted_proxies: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The addresses or networks whose `X-Forwarded-For` is trusted, such as `["10.0.0.0/24"]`."""
    allow_unprotected_txs: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether it accepts transactions without a chain id."""
    processes: int | msgspec.UnsetType = msgspec.UNSET
    """How many processes serve its port, at most 32. If there are several, none of them is the master's."""
    ws_origins: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The web pages that may open a WebSocket. If it is left out, they are the `origins`."""
    ws_apis: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The namespaces that it serves over WebSockets. If it is left out, they are the `apis`."""

    def namespaces(self, *, is_socket: bool) -> tuple[str, ...] | None:
        """Return the namespaces that are served over WebSockets (`is_socket`) or HTTP. None means all."""
        return _list_in_force(self.apis, self.ws_apis, is_socket=is_socket)

    @property
    def process_names(self) -> list[str]:
        """The processes that serve its port. The first one has its name, and its admin port."""
        return [self.name, *(f"{self.name}-{index}" for index in range(1, self.processes or 1))]

    @property
    def shares_port(self) -> bool:
        """Whether several processes serve its port."""
        return (self.processes or 1) > 1

    @property
    def url(self) -> str:
        """The URL for wallets, unless the cluster has TLS."""
        return Endpoint(self.host, self.port).url

    @property
    def has_page(self) -> bool:
        """Whether it serves the live page."""
        lists = self.namespaces(is_socket=False), self.namespaces(is_socket=True)
        return self.page and all(apis is None or "qp" in apis for apis in lists)

    @property
    def policy(self) -> AccessPolicy:
        """Who may use the JSON-RPC server. Raises InvalidInput."""
        pages, of_sockets = (
            frozenset(
                map(
                    str.lower,
                    _list_in_force(self.origins, self.ws_origins, is_socket=is_socket) or (),
                )
            )
            for is_socket in (False, True)
        )
        return AccessPolicy(
            frozenset(map(str.lower, (*self.hosts, self.host))),
            pages,
            proxies=parse_proxies(self.trusted_proxies or ()),
            socket_origins=of_sockets,
        )

    @property
    def client_budget(self) -> int:
        """What one client may spend each second; 0 is no limit. All programs on this machine are one client."""
        if self.budget is not None:
            return self.budget
        return 0 if is_loopback(self.host) and not self.trusted_proxies else RPC_BUDGET_PER_SECOND


class EtcdConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where etcd is, and what it asks for."""

    endpoints: tuple[Endpoint, ...]
    """The `host` and the `port` of each etcd member."""
    ca: str | None = None
    """The path of the certificate authority of the etcd members; `null` without TLS."""
    cert: str | None = None
    """The path of the masters' certificate; `null` without TLS."""
    key: str | None = None
    """The path of the masters' private key; `null` without TLS."""
    user: str | None = None
    """The user as whom the masters log in; `null` without authentication."""
    password: str | None = None
    """The path of a file with that user's password, with mode 0600."""

    @property
    def names(self) -> list[str]:
        """What the etcd members are called here, in the order of their endpoints."""
        return [f"etcd-{index}" for index in range(len(self.endpoints))]


ReplicaCount = Literal[1, 3, 5]

Algorithm = Literal["RS256", "RS384", "RS512", "ES256", "ES384", "ES512"]


class Authentication(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Whose tokens the JSON-RPC ports accept. Gateways notice changes of these files while they run."""

    key: str = "token.key"
    """The path of the cluster's own private key, with mode 0600. It signs the tokens of `quarkparsec new-token`."""
    withdrawn: str = "withdrawn-tokens.txt"
    """The path of the list that `quarkparsec withdraw-token` writes."""
    public_key: str | None = None
    """The path of an external public key in PEM, whose tokens are accepted, too."""
    algorithm: Algorithm = "RS256"
    """The algorithm of that key's tokens: `RS256`, `RS384`, `RS512`, `ES256`, `ES384` or `ES512`."""
    open_methods: tuple[str, ...] = ()
    """The methods that need no token, such as `["eth_chainId"]`."""


class Tls(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The certificate of the JSON-RPC ports and the admin ports. Gateways notice a renewal while they run."""

    cert: str
    """The path of the certificate, followed by its chain, in PEM."""
    key: str
    """The path of its private key in PEM, without a password."""


class Backup(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The cluster's continuous backup."""

    to: str
    """The path of a folder outside the data directory, or `s3://BUCKET/PREFIX`."""
    recipients: tuple[str, ...] | None = None
    """The public keys of `age` or SSH to which the files are encrypted. Without keys, a place with encrypted backups
    is refused."""
    every: str = "1d"
    """The time between two full backups."""
    keep: int = 3
    """How many full backups stay, with all blocks since the oldest of them."""
    wait: str = "1d"
    """Pruning keeps a block that isn't backed up yet until the block is this old."""
    take_over: Annotated[int, msgspec.Meta(ge=1)] | msgspec.UnsetType = msgspec.UNSET
    """While this is the latest timeline, the cluster may begin a new one although it lacks stored blocks."""
    requires_folder: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether `run-host` refuses to begin the chain while the folder `to` is missing on the first host, because its
    disk may hold the chain already. `new-cluster` sets this if it runs on that host, and finds the folder."""

    @property
    def public_keys(self) -> tuple[str, ...]:
        """The recipients, one key in each; empty if the files aren't encrypted."""
        return tuple(key for text in self.recipients or () for key in split_keys(text))


class ClusterConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The whole file."""

    genesis: str
    """The path of the genesis file."""
    secret: str
    """The path of 32 random bytes, with mode 0600. Whoever has them belongs to the cluster.
    [While they are replaced](../how-to/secrets.md), the file holds several secrets."""
    token: str
    """The path of 32 random bytes in hex, with mode 0600. They sign the tokens for the admin port. While they are
    replaced, further lines follow."""
    masters: list[MasterConfig]
    """The masters. Several of them need `etcd`."""
    slaves: list[SlaveConfig]
    """The slaves that a new chain begins with, and that the launcher starts."""
    gateways: list[GatewayConfig]
    """The gateways. A single master that is [started by hand](commands.md#single-processes) serves the first."""
    etcd: EtcdConfig | None = None
    """Where several masters keep their log. Only masters and launchers read it."""
    replicas: ReplicaCount = 1
    """How many processes have each piece of data: 1, 3 or 5."""
    min_epoch_ms: int | None = None
    """Overrides the genesis file's minimum time between two epochs, unless it is `null`."""
    format: int = FIRST_FORMAT
    """The data format of this file and of the data beside it."""
    keep_blocks: int | str | msgspec.UnsetType = msgspec.UNSET
    """Older blocks are pruned. A time, such as `"30d"`, or a number of blocks."""
    comment: str | msgspec.UnsetType = msgspec.UNSET
    """Any text."""
    follow: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The URLs of the clusters that this one follows."""
    trust: str | msgspec.UnsetType = msgspec.UNSET
    """The address of the first producer, if the genesis file names none."""
    anchor: str | msgspec.UnsetType = msgspec.UNSET
    """The hash of [a block that a follower's chain must have](../how-to/following.md#a-block-that-you-trust)."""
    limits: dict[str, Written] | msgspec.UnsetType = msgspec.UNSET
    """[The limits that differ from the defaults](limits.md#limits-that-the-operator-sets), by the names of their
    flags, such as `{"rpc.evmtimeout": "10s"}`."""
    authentication: Authentication | msgspec.UnsetType = msgspec.UNSET
    """If it is there, even as `{}`, every gateway [asks for tokens](../how-to/users.md)."""
    tls: Tls | msgspec.UnsetType = msgspec.UNSET
    """If it is there, every gateway [speaks TLS](../how-to/users.md#tls) at both its ports."""
    zones: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    """The zones of hosts that can fail together, such as `{"10.0.0.1": "rack-a"}`. A slave reads its own when it
    starts."""
    autopilot: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether the master heals and balances the cluster, until `quarkparsec autopilot` changes a setting."""
    max_shards: int | msgspec.UnsetType = msgspec.UNSET
    """Up to how many shards the autopilot may split. Of this and `quarkparsec autopilot`, the later change holds."""
    host_changes: int | msgspec.UnsetType = msgspec.UNSET
    """How many changes of [the hosts](../how-to/three-hosts.md#adding-a-host) this file has. Launchers write it."""
    vacant: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The masters and etcd members whose host is gone. They run nowhere until a host is free."""
    learner: Learner | msgspec.UnsetType = msgspec.UNSET
    """The `name` and the new `host` of the etcd member that is moving. Launchers write it."""
    backup: Backup | msgspec.UnsetType = msgspec.UNSET
    """If it is there, the leading master keeps [a continuous backup](../how-to/continuous-backup.md)."""
    for_restore: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether the chain comes [from a backup](../how-to/three-hosts.md#new-hosts-from-a-backup), so that no master
    begins it from the genesis file."""

    @property
    def hosts(self) -> set[str]:
        """The hosts that have a master or a slave."""
        every = *self.masters, *self.slaves
        return {process.host for process in every if process.name not in (self.vacant or ())}

    def zone_of(self, host: str) -> str:
        """Return the zone of `host`, or "" if it has none."""
        return (self.zones or {}).get(host, "")

    @property
    def scheme(self) -> str:
        """The scheme of the gateways' URLs."""
        return "https" if self.tls else "http"

    def url_of(self, place: GatewayConfig | Endpoint) -> str:
        """Return the URL of a gateway or of its admin port, with the right scheme and without a token."""
        return self.scheme + place.url.removeprefix("http")

    @property
    def limits_in_force(self) -> Limits:
        """The operator's limits, with defaults for those that aren't set. Raises InvalidInput."""
        return read_limits(self.limits or {})

    @property
    def autopilot_defaults(self) -> AutopilotSettings:
        """The autopilot's settings until an operator changes one."""
        return AutopilotSettings(bool(self.autopilot), self.max_shards or 0)

    @property
    def trusted(self) -> Recipient | None:
        """Who signs the blocks whose rules name no producer. Raises InvalidInput."""
        return read_checked_address(self.trust) if self.trust else None

    @property
    def anchor_hash(self) -> Hash32 | None:
        """The hash of the block that a follower trusts. Raises InvalidInput."""
        return _read_anchor(self.anchor) if self.anchor else None

    @property
    def retention(self) -> Retention | None:
        """How much history is kept; None for all. Raises InvalidInput."""
        return (
            None if self.keep_blocks is msgspec.UNSET else parse_retention(str(self.keep_blocks))
        )

    def master(self, name: str) -> MasterConfig:
        """Return the master called `name`. Raises InvalidInput."""
        return _find("master", self.masters, name)

    def slave(self, name: str) -> SlaveConfig:
        """Return the slave called `name`. Raises InvalidInput."""
        return _find("slave", self.slaves, name)

    def gateway(self, name: str) -> GatewayConfig:
        """Return the gateway that has a process called `name`. Raises InvalidInput."""
        sharing = (gateway for gateway in self.gateways if name in gateway.process_names)
        return next(sharing, None) or _find("gateway", self.gateways, name)

    @property
    def gateway_names(self) -> list[str]:
        """The names of the processes of all gateways."""
        return [name for gateway in self.gateways for name in gateway.process_names]

    @property
    def masters_gateway(self) -> GatewayConfig | None:
        """The gateway that a single master serves, unless it is started with `--separate-gateway`."""
        is_inside = self.gateways and len(self.masters) == 1 and not self.gateways[0].shares_port
        return self.gateways[0] if is_inside else None

    @property
    def separated_gateway(self) -> GatewayConfig | None:
        """The gateway that a launcher takes out of the master's process, so that no client's call delays blocks."""
        gateway = self.masters_gateway
        return None if gateway is None or gateway.own_process else gateway

    @property
    def first_replicas(self) -> int:
        """The replicas in a new master's topology. Once hosts have retired, this file may list fewer slaves; such a
        master copies the real topology."""
        return min(self.replicas, len(self.slaves)) if self.host_changes else self.replicas

    def places(self) -> tuple[SlavePlace, ...]:
        """Return the addresses and zones of the slaves in a new chain's topology."""
        return tuple(
            SlavePlace(slave.name, slave.host, slave.port, self.zone_of(slave.host))
            for slave in self.slaves
        )


def _find[Process: ProcessConfig](kind: str, processes: list[Process], name: str) -> Process:
    for process in processes:
        if process.name == name:
            return process
    raise InvalidInput(f"the configuration has no {kind} named {name}")


class _AnyConfig(msgspec.Struct):
    """What the files of all releases have in common."""

    format: int = FIRST_FORMAT


def load_config(path: Path) -> ClusterConfig:
    """Read and check a cluster file. Raises InvalidInput, Incompatible."""
    text = b""
    try:
        text = current_config(plain_json(bounded.read_file(path, bounded.JSON_TEXT)))
        check_format(str(path), b"%d" % read_typed_json(text, _AnyConfig, strict=False).format)
        config = read_typed_json(text, ClusterConfig, strict=False)
        _check_names(config, path.parent)
        check_config(config, has_begun=any(path.parent.glob("master-*")))
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    except (InvalidInput, *MALFORMED) as error:
        allowed = "; replicas is 1, 3 or 5" if str(error).endswith("`$.replicas`") else ""
        raise InvalidInput(f"{path}: {with_line(error, text)}{allowed}") from error
    return config


def check_config(config: ClusterConfig, *, has_begun: bool = False) -> None:
    """Raise InvalidInput if `config` is inconsistent.

    `has_begun` says that the chain exists. On several hosts, one host's file then needn't list the slaves that have
    joined on others.
    """
    for gateway in config.gateways:
        count = gateway.processes
        if count is not msgspec.UNSET and not 1 <= count <= GATEWAY_PROCESSES_MAX:
            raise InvalidInput(
                f"{gateway.name} has {count} processes, but a gateway has between 1 and {GATEWAY_PROCESSES_MAX}"
            )
    names = [process.name for process in (*config.masters, *config.slaves)] + config.gateway_names
    if not config.masters or not config.slaves or len(set(names)) != len(names):
        raise InvalidInput(
            "there must be at least one master and one slave, and each process needs its own name"
        )
    if config.first_replicas > len(config.slaves) and not (
        has_begun and _has_several_hosts(config)
    ):
        raise InvalidInput(
            f"replicas is {config.replicas}, which needs as many slaves, but there are {len(config.slaves)}"
        )
    if (config.min_epoch_ms or 0) < 0:
        raise InvalidInput("min_epoch_ms is negative")
    for gateway in config.gateways:
        parse_proxies(gateway.trusted_proxies or ())
    if config.keep_blocks is not msgspec.UNSET:
        parse_retention(str(config.keep_blocks))
    check_max_shards(config.max_shards or 0)
    _check_following(config)
    if backup := config.backup:
        check_backup(backup.to, backup.recipients or (), backup.keep, (backup.every, backup.wait))
    read_limits(config.limits or {})
    _check_ports(config)


def _check_names(config: ClusterConfig, folder: Path) -> None:
    """Raise InvalidInput if a process name is unfit for paths, logs and metrics. A name is exempt if an older release
    has stored data under it in `folder`."""
    for process in (*config.masters, *config.slaves, *config.gateways):
        own = folder / process.name
        if not (
            _NAME.fullmatch(process.name)
            or is_database(own)
            or (own.is_dir() and any(own.glob("shard-*")))
        ):
            raise InvalidInput(
                f"the process at port {process.port} is named {process.name!r}, but a name can't be empty "
                "or have control characters"
            )


def _has_several_hosts(config: ClusterConfig) -> bool:
    hosts = (process.host for process in (*config.masters, *config.slaves))
    return len({LOCALHOST if is_loopback(host) else host for host in hosts}) > 1


def _check_following(config: ClusterConfig) -> None:
    for url in config.follow or ():
        check_url(url)
    if config.trust:
        read_checked_address(config.trust)
    if config.anchor:
        _read_anchor(config.anchor)


def _read_anchor(text: str) -> Hash32:
    try:
        return Hash32(parse_data(text, size=32))
    except InvalidInput as error:
        raise InvalidInput(f"anchor isn't the hash of a block: {error}") from error


def _check_ports(config: ClusterConfig) -> None:
    """Check that no port is used twice. Each host has its own loopback address, so only addresses of one machine are
    compared."""
    users: dict[tuple[str, int], str] = {}
    for name, host, port in _listeners(config):
        if port not in _PORTS:
            raise InvalidInput(f"{name} has port {port}, but a port is between 1 and {_PORTS[-1]}")
        if _has_several_hosts(config) and (is_loopback(host) or host in ALL_ADDRESSES):
            continue
        host = "127.0.0.1" if host == LOCALHOST else host
        for (other_host, other_port), other in users.items():
            if other_port == port and (
                host == other_host or {host, other_host} & {*ALL_ADDRESSES}
            ):
                raise InvalidInput(
                    f"{other} and {name} both have port {port}; give one of them another"
                )
        users[host, port] = name


def _listeners(config: ClusterConfig) -> Iterator[tuple[str, str, int]]:
    """Yield the name, host and port of everything that listens."""
    for process in (*config.masters, *config.slaves, *config.gateways):
        yield process.name, process.host, process.port
    for gateway in config.gateways:
        yield f"the admin port of {gateway.name}", gateway.admin.host, gateway.admin.port
    if config.etcd is not None:
        for name, member in zip(config.etcd.names, config.etcd.endpoints, strict=True):
            yield name, member.host, member.port


def save_config(path: Path, config: ClusterConfig) -> None:
    """Write a cluster file. If this is interrupted, the old file stays."""
    text = msgspec.json.format(msgspec.json.encode(config), indent=2) + b"\n"
    write_file(path, text, private=any(map(may_have_secret, config.follow or ())))


def create_secret(path: Path) -> None:
    """Write a new secret that only its owner can read."""
    write_file(path, secrets.token_bytes(SECRET_BYTES), private=True)


def load_secrets(path: Path) -> list[bytes]:
    """Read all secrets that this host accepts. Raises InvalidInput, also if other users can read the file."""
    try:
        if path.stat().st_mode & 0o077:
            raise InvalidInput(f"{path} is readable by others; run `chmod 600 {path}`")
        held = bounded.read_file(path, bounded.SECRET)
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    if len(held) % SECRET_BYTES or not 1 <= len(held) // SECRET_BYTES <= SECRETS_MAX:
        raise InvalidInput(f"{path} must hold {SECRET_BYTES} bytes, but has {len(held)}")
    return [held[start : start + SECRET_BYTES] for start in range(0, len(held), SECRET_BYTES)]
