"""The roster: the desired state of the hosts, and the planner's decisions about masters and etcd members.

It is a few keys in etcd, which are read and written together. The launcher of every host reads them each second, and
brings its cluster.json up to date (cluster/hosts/roster_follower.py). So a host that was off learns everything when
it returns. Each change is applied once, so an operator's later edit stays. Running processes follow that file
(cluster/bus/address_book.py).

Without etcd, the roster is a file, which only the processes of one machine share.
"""

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec import UNSET
from msgspec.structs import astuple, replace

from cluster.bus.address_book import hosts_of
from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    GatewayConfig,
    MasterConfig,
    ProcessConfig,
    ReplicaCount,
    SlaveConfig,
    check_config,
)
from cluster.configuration.hosts_etcd import is_of_new_cluster
from cluster.disk import bounded
from cluster.disk.durable import write_file
from cluster.limits import ETCD_TIMEOUT_MS
from cluster.master.consensus.etcd_client import (
    Etcd,
    etcd_access,
    get,
    has_value,
    put,
    was_created,
)
from cluster.master.consensus.etcd_log import prefix_of
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, Corrupt, Unavailable
from quarkparsec.replication.placement.control_plane import (
    AbandonMove,
    BeginMove,
    ControlPlane,
    FinishJoin,
    FinishMove,
    FinishRetirement,
    Learner,
    MoveMaster,
    RosterChange,
    Vacate,
)
from quarkparsec.replication.placement.desired_state import DesiredState

ROSTER_FILE: Final = "roster.json"


class Change(msgspec.Struct, frozen=True, omit_defaults=True):
    """A change of cluster.json, other than that of an address."""

    number: int = 0
    slaves: list[SlaveConfig] = []
    gateways: list[GatewayConfig] = []
    zones: dict[str, str] = {}
    retired: str = ""
    """The host that has left."""
    removed: tuple[str, ...] = ()
    """The slaves and gateways of that host."""
    vacant: tuple[str, ...] | None = None
    """All masters and etcd members that no host has from now on; None if they are the same as before."""
    replicas: ReplicaCount | None = None
    """How many replicas, masters and etcd members there should be from now on."""
    masters: list[MasterConfig] = []
    """Further masters."""
    members: tuple[Endpoint, ...] = ()
    """Further etcd members."""


class Roster(
    msgspec.Struct,
    frozen=True,
    rename={"history": "addresses", "changes": "hosts", "desired": "wishes"},
):
    """The roster's contents. Each field is stored under a key of its own in etcd."""

    history: dict[str, list[str]] = {}
    """The addresses that moved processes have had, by their names. The last one is the present one."""
    changes: list[Change] = []
    desired: DesiredState = DesiredState()
    learner: Learner | None = None
    launchers: dict[str, bool] = {}
    """The hosts whose launchers follow all of the roster, each with whether it runs etcd."""

    def applied_to(self, config: ClusterConfig) -> ClusterConfig:
        """Return a copy of `config` with the changes that it lacks, and with the present addresses."""
        for change in self.changes:
            if change.number > (config.host_changes or 0):
                config = with_change(config, change)
        config = with_hosts(config, new_hosts(config, self.history))
        return replace(config, learner=self.learner or UNSET)

    def changed(
        self, config: ClusterConfig, moved: Mapping[str, str], change: Change | None = None
    ) -> Roster:
        """Return this roster with new hosts for the `moved` processes, and with `change`. Raises InvalidInput."""
        config, history, changes = self.applied_to(config), {**self.history}, [*self.changes]
        for name, host in moved.items():
            history[name] = [*history.get(name, ()), last_hosts(config)[name], host]
        if change is not None:
            changes.append(replace(change, number=(config.host_changes or 0) + 1))
        roster = replace(self, history=history, changes=changes)
        check_config(roster.applied_to(config), has_begun=True)
        return roster

    def after(self, config: ClusterConfig, change: RosterChange) -> Roster:
        """Return this roster after the planner's `change`. `config` has this roster applied. Raises InvalidInput."""
        match change:
            case BeginMove(learner):
                return replace(self, learner=learner)
            case AbandonMove():
                return replace(self, learner=None)
            case FinishMove(Learner(name, host)):
                further = Change(members=(Endpoint(host, etcd_port(config)),))
                return replace(self._placed(config, name, host, further), learner=None)
            case MoveMaster(name, host):
                further = Change(masters=[MasterConfig(name, host, master_port(config, name))])
                return self._placed(config, name, host, further)
            case Vacate(name):
                return self.changed(config, {}, Change(vacant=(*(config.vacant or ()), name)))
            case FinishRetirement(host):
                retirement = Change(retired=host, removed=self.desired.leaving[host])
                return self.changed(config, {}, retirement).without(host)
            case FinishJoin(host):
                return replace(self, desired=self.desired.without(host))

    def awaited(self, config: ClusterConfig) -> dict[str, str]:
        """Return the last host of each vacant name that is expected back, because no operator has retired that
        host."""
        retired = {*self.desired.leaving, *(change.retired for change in self.changes)}
        last = {
            name: host
            for name, host in last_hosts(config).items()
            if name in (config.vacant or ())
        }
        return {name: host for name, host in last.items() if host not in retired}

    def without(self, host: str) -> Roster:
        """Return this roster without the requested change and the launcher of `host`."""
        launchers = {other: runs for other, runs in self.launchers.items() if other != host}
        return replace(self, desired=self.desired.without(host), launchers=launchers)

    def _placed(self, config: ClusterConfig, name: str, host: str, further: Change) -> Roster:
        """Return this roster with `name` on `host`. `further` adds that name, if `config` doesn't have it."""
        if name not in last_hosts(config):
            return self.changed(config, {}, further)
        vacant = config.vacant or ()
        filled = Change(vacant=tuple(other for other in vacant if other != name))
        return self.changed(config, {name: host}, filled if name in vacant else None)

    def control_plane(self, config: ClusterConfig) -> ControlPlane:
        """Return the planner's view of the control plane, without etcd's membership. `config` has this roster
        applied.
        """
        hosts, last = hosts_of(config), last_hosts(config)
        masters = [master.name for master in config.masters]
        members = config.etcd.names if config.etcd else []
        wanted = max((change.replicas or 0 for change in self.changes), default=0)
        unused = (name for index in range(2 * wanted) if (name := f"master-{index}") not in last)
        masters += [next(unused) for _ in range(len(masters), wanted)]
        if is_placed_by_planner(config):
            members += [f"etcd-{index}" for index in range(len(members), wanted)]
        former = {host for name in members for host in self.history.get(name, ())}
        return ControlPlane(
            masters={name: hosts.get(name, "") for name in masters},
            members={name: hosts.get(name, "") for name in members},
            learner=self.learner,
            launchers=self.launchers if config.etcd else {},
            reserved={name: last[name] for name in config.vacant or () if name in last},
            former_hosts=former | {last[name] for name in members if name in last},
            zones=config.zones or {},
            desired=self.desired,
        )


class RosterStore:
    """Reads and writes the roster. One thread at a time may use it."""

    def __init__(self, identity: Identity, *, tries_all_hosts: bool = False) -> None:
        self._tries_all_hosts: Final = tries_all_hosts
        self._identity: Final = identity
        prefix = prefix_of(identity.genesis.hash)
        self._keys: Final = [
            prefix + field.encode_name for field in msgspec.structs.fields(Roster)
        ]
        self._etcd: Etcd | None = None
        self._held = [b""] * len(self._keys)
        """The keys' values when they were read last."""

    @property
    def etcd(self) -> Etcd | None:
        """The client, if there is an etcd. Raises InvalidInput."""
        if self._etcd is None:
            access = etcd_access(self._identity, tries_all_hosts=self._tries_all_hosts)
            self._etcd = access and Etcd(access)
        return self._etcd

    def close(self) -> None:
        """Close the connection."""
        if self._etcd is not None:
            self._etcd.close()

    def read(self) -> Roster:
        """Return the present roster. Raises QuarkparsecError, OSError."""
        if (etcd := self.etcd) is not None:
            found = etcd.read([*map(get, self._keys)], etcd.patience_ms)
            self._held = [pairs[0].value if pairs else b"" for pairs in found]
        try:
            return self._read_file() if etcd is None else self._decoded()
        except MALFORMED as error:
            where = ROSTER_FILE if etcd is None else f"one of {', '.join(self._keys)} in etcd"
            raise Corrupt(f"{where} is damaged: {error}") from error

    def write(self, before: Roster, after: Roster) -> None:
        """Replace `before`, the result of the last `read`, by `after`. Raises Unavailable after a concurrent
        change."""
        values = zip(self._keys, astuple(before), astuple(after), strict=True)
        changed = {key: new for key, old, new in values if new != old}
        if (etcd := self.etcd) is not None:
            are_same = [
                has_value(key, held) if held else was_created(key, 0)
                for key, held in zip(self._keys, self._held, strict=True)
            ]
            puts = [put(key, msgspec.json.encode(value)) for key, value in changed.items()]
            if etcd.commit(are_same, puts, [], ETCD_TIMEOUT_MS)[0]:
                return
        elif self.read() == before:
            write_file(self._identity.folder / ROSTER_FILE, msgspec.json.encode(after))
        # A request that was sent twice is refused, although its first copy has succeeded.
        present = dict(zip(self._keys, astuple(self.read()), strict=True))
        if any(present[key] != value for key, value in changed.items()):
            raise Unavailable("the roster was changed concurrently")

    def _decoded(self) -> Roster:
        fields = zip(msgspec.structs.fields(Roster), self._held, strict=True)
        return Roster(
            **{field.name: read_typed_json(held, field.type) for field, held in fields if held}
        )

    def _read_file(self) -> Roster:
        try:
            text = bounded.read_file(self._identity.folder / ROSTER_FILE, bounded.JSON_TEXT)
        except FileNotFoundError:
            return Roster()
        return read_typed_json(text, Roster)


def is_placed_by_planner(config: ClusterConfig) -> bool:
    """Return whether `new-cluster` has set up this etcd, with one member per host and the same port on all."""
    etcd = config.etcd
    return (
        etcd is not None
        and is_of_new_cluster(etcd)
        and len({end.port for end in etcd.endpoints}) == 1
    )


def etcd_port(config: ClusterConfig) -> int:
    """Return the client port of the etcd members that the planner places, or 0 without etcd."""
    return config.etcd.endpoints[0].port if config.etcd else 0


def master_port(config: ClusterConfig, name: str) -> int:
    """Return the port of master `name`. A master that `config` lacks gets the port of the first master."""
    ports = {master.name: master.port for master in config.masters}
    return ports.get(name, config.masters[0].port)


def with_change(config: ClusterConfig, change: Change) -> ClusterConfig:
    """Return a copy of `config` after `change`."""

    def merged[Process: ProcessConfig](old: list[Process], new: list[Process]) -> list[Process]:
        by_name = {process.name: process for process in (*old, *new)}
        return [process for name, process in by_name.items() if name not in change.removed]

    zones = {**(config.zones or {}), **change.zones}
    zones.pop(change.retired, None)
    etcd = config.etcd
    return replace(
        config,
        masters=merged(config.masters, change.masters),
        slaves=merged(config.slaves, change.slaves),
        gateways=merged(config.gateways, change.gateways),
        etcd=etcd and replace(etcd, endpoints=(*etcd.endpoints, *change.members)),
        replicas=change.replicas or config.replicas,
        zones=zones or UNSET,
        vacant=config.vacant if change.vacant is None else change.vacant or UNSET,
        host_changes=change.number,
    )


def new_hosts(config: ClusterConfig, history: Mapping[str, list[str]]) -> dict[str, str]:
    """Return the present host of each process that `config` still lists at a former host.

    An address that an operator has given to a process since then stays.
    """
    return {
        name: history[name][-1]
        for name, host in last_hosts(config).items()
        if host in history.get(name, ()) and host != history[name][-1]
    }


def with_hosts(config: ClusterConfig, hosts: Mapping[str, str]) -> ClusterConfig:
    """Return a copy of `config` in which the processes named in `hosts` are on those hosts."""

    def moved[Placed: ProcessConfig | Endpoint](name: str, process: Placed) -> Placed:
        return replace(process, host=hosts.get(name, process.host))

    etcd = config.etcd
    if etcd is not None:
        etcd = replace(etcd, endpoints=tuple(map(moved, etcd.names, etcd.endpoints, strict=False)))
    gateways = [  # an admin port on loopback stays there
        replace(gateway, admin=moved(gateway.name, gateway.admin))
        if gateway.admin.host == gateway.host
        else gateway
        for gateway in config.gateways
    ]
    return replace(
        config,
        masters=[moved(master.name, master) for master in config.masters],
        slaves=[moved(slave.name, slave) for slave in config.slaves],
        gateways=[moved(gateway.name, gateway) for gateway in gateways],
        etcd=etcd,
    )


def last_hosts(config: ClusterConfig) -> dict[str, str]:
    """Return the host of each process in `config`, including the last host of each vacant one."""
    return hosts_of(replace(config, vacant=UNSET))
