"""Runs an etcd member. The process becomes etcd, so that it ends with its launcher as the cluster's others do.

On one machine, members listen only on loopback. On several hosts, they ask everybody for a certificate. There, an
operator may run them instead, with a configuration file from here that names the same folder.

Each member has two ports in a row: the one in the configuration for the masters, and the next one for the other
members.
"""

import logging
import os
import re
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final, NoReturn

from msgspec.structs import replace

from cluster.configuration.cluster_file import ClusterConfig, Endpoint, EtcdConfig, load_config
from cluster.configuration.hosts_etcd import is_of_new_cluster
from cluster.disk import bounded
from cluster.disk.durable import put_aside, write_file
from cluster.disk.faults import takes_writes
from cluster.etcd.certificates import AUTHORITY, AUTHORITY_KEY, certify
from cluster.limits import ETCD_TIMEOUT_MS, HOST_CHANGE_MS
from cluster.local.directory.etcd_member import (
    NEW_MARK,
    check_installed,
    etcd_member_names,
    has_data,
)
from cluster.local.directory.hosts import (
    address_of,
    address_towards,
    answers,
    etcd_members_here,
    is_ours,
)
from cluster.master.consensus.etcd_client import Access, Etcd, get, load_access
from cluster.master.consensus.etcd_membership import (
    ListedMember,
    add_member,
    list_members,
    remove_member,
)
from cluster.runtime.log_writer import log_writer
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.replication.placement.control_plane import Learner

HOST_FOLDER: Final = Path("etcd/member")

_WITHHELD: Final = re.compile(r"(?i:(https?|all)_proxy)|ETCD_(?!UNSUPPORTED_ARCH$).*")
"""Environment variables that are hidden from etcd. It would use a follower's proxy for its peers, adopt another
etcd's settings, or exit if a variable repeats a flag. ETCD_UNSUPPORTED_ARCH is passed on, because some processors
need it."""

_SETTINGS: Final = {
    "enable-grpc-gateway": "true",  # what masters use; a configuration file would switch it off
    "pre-vote": "true",  # a member that returns doesn't disturb the others
    # Members wait for one to two election timeouts. That must be long enough for a vote, which is synced, on disks
    # that take a second; and short enough for the leading master's lease to survive the death of etcd's leader.
    "heartbeat-interval": "50",
    "election-timeout": "700",
    "snapshot-count": "1000",  # etcd keeps this many entries and 5,000 more in memory
    "quota-backend-bytes": f"{2**30}",  # the log takes megabytes; this is enough for hundreds of shards
    "bcrypt-cost": "4",  # the password is random, so a slow hash would only delay the masters
    "logger": "zap",
}


log = logging.getLogger("etcd")

_RETRY_S: Final = 0.5


class EtcdMember:
    """One member, with its files in a data directory."""

    def __init__(
        self, data_dir: Path, config: EtcdConfig, name: str, *, learner: Learner | None = None
    ) -> None:
        """`learner`: the member that the planner is moving. If that is this one, `config` has its new address."""
        self.name: Final = name
        self._learner: Final = learner
        self._data_dir: Final = data_dir
        self._config: Final = config
        self._is_on_host: Final = is_of_new_cluster(config)
        self.endpoint: Final = config.endpoints[config.names.index(name)]

    @property
    def folder(self) -> Path:
        """The member's data folder."""
        is_alone = self._is_on_host and etcd_members_here(self._config) == [self.name]
        return self._data_dir / (HOST_FOLDER if is_alone else self.name)

    @property
    def configuration(self) -> Path:
        """The file with which an operator starts the member."""
        return self._data_dir / f"etcd/{self.endpoint.host}.yml"

    @property
    def access(self) -> Access:
        """The endpoints and credentials for all members. Raises InvalidInput."""
        if self._is_on_host:
            return load_access(self._data_dir, self._config)
        return Access(self._config.endpoints, None, None)

    def join(self) -> dict[str, str]:
        """Have the other members add this one, which has no usable data. Returns their peer URLs by name. Raises
        Unavailable.

        Raises Rejected if that would remove a working member.
        """
        host, port = self.endpoint.host, self.endpoint.port
        if not is_ours(host):  # this host has been replaced, and is about to stop
            raise Rejected(f"{self.name} runs on {host}, which isn't this machine")
        if answers(host, port):
            raise Rejected(f"{self.name} has no data, and another etcd runs at port {port}")
        if self._learner == Learner(self.name, host):
            return await_admission(self._others, self._url(self.endpoint, 1))
        if self._learner is not None:  # etcd has room for one learner
            raise Unavailable(f"{self.name} gets a copy once {self._learner.name} has moved")
        # The leading master gives a learner its vote. On one machine, no network can keep a new member out.
        return rejoin(self._others, self._url(self.endpoint, 1), is_learner=self._is_on_host)

    def arguments(self, *, rebuilds: bool = False) -> list[str]:
        """Return etcd's command-line flags. A member that has lost its data first rejoins the cluster. Raises
        Unavailable.

        With `rebuilds`, a member that has data moves it aside and rejoins, too, if that can help.
        """
        if (address := address_of(self.endpoint.host)) is None:
            raise Unavailable(f"the host {self.endpoint.host} is unknown")
        joined = None
        if not (has_data(self.folder) or (self.folder / NEW_MARK).exists()):
            joined = self.join()
        elif rebuilds and has_data(self.folder) and self._can_be_rebuilt():
            joined = self.join()
            put_aside(self.folder)
            log.warning(
                "%s can't start with its data, so it gets a copy from the others", self.name
            )
        options = self._options(self.folder, address, joined)
        if self._is_on_host:  # or a lost member would have to go before its successor has begun
            options["strict-reconfig-check"] = "false"
        for option, value in self._tls(self._data_dir, self._sources()).items():
            options |= {option: value, f"peer-{option}": value}
        return [f"--{option}={value}" for option, value in options.items()]

    def write_configuration(self, joined: Mapping[str, str] | None = None) -> Path:
        """Write the configuration file with which an operator starts this member, and return its path. `joined` is
        the result of `join`."""
        # The file may be for a host whose name this machine doesn't know.
        address = address_of(self.endpoint.host) or "0.0.0.0"  # noqa: S104 - it asks for certificates
        options = self._options(HOST_FOLDER, address, joined)
        lines = [f"{name}: {value}" for name, value in options.items()]
        # A new cluster's files go into its bundle, which has no certificates of members.
        tls = self._tls(Path(), () if joined is None else self._sources())
        for side in ("client", "peer"):
            lines.append(f"{side}-transport-security:")
            lines += (f"  {name}: {value}" for name, value in tls.items())
        write_file(self.configuration, "".join(f"{line}\n" for line in lines).encode())
        return self.configuration

    def certify_sources(self) -> bool:
        """Point the operator's configuration file at a certificate that covers this machine's source addresses.
        Returns whether the file changed."""
        if not ((sources := self._sources()) and self.configuration.exists()):
            return False
        certificate, key = certify(self._data_dir, self.endpoint.host, sources)
        before = bounded.read_file(self.configuration, bounded.NOTE).decode()
        text = before.replace(f" cert-file: {AUTHORITY}\n", f" cert-file: {certificate}\n")
        text = text.replace(f" key-file: {AUTHORITY_KEY}\n", f" key-file: {key}\n")
        if text != before:
            write_file(self.configuration, text.encode())
        return text != before

    # --- internals

    @property
    def _others(self) -> Access:
        return self.access.only(
            [place for place in self._config.endpoints if place != self.endpoint]
        )

    def _can_be_rebuilt(self) -> bool:
        """Return whether discarding the data is safe and useful: the others have a quorum, the ports are free, and
        the disk takes writes."""
        host, port = self.endpoint.host, self.endpoint.port
        is_blocked = answers(host, port) or answers(host, port + 1)
        return not is_blocked and takes_writes(self.folder) and have_quorum(self._others)

    def _sources(self) -> list[str]:
        """Return the addresses, besides the member's own, from which this machine reaches the other members."""
        sources = set()
        for peer in {*self._config.endpoints} - {self.endpoint}:
            with suppress(OSError):  # a lost host may have neither an address nor a route
                sources.add(address_towards(address_of(peer.host) or peer.host))
        return sorted(sources - {address_of(self.endpoint.host)})

    def _options(
        self, folder: Path, address: str, joined: Mapping[str, str] | None
    ) -> dict[str, str]:
        """Return etcd's options by their own names, except those for TLS.

        It listens at `address`, because etcd takes no host's name for that.
        """
        peers = {
            endpoint.host if self._is_on_host else name: self._url(endpoint, 1)
            for name, endpoint in zip(self._config.names, self._config.endpoints, strict=True)
        }
        name = self.endpoint.host if self._is_on_host else self.name
        peers = peers if joined is None else {**joined, name: peers[name]}
        listening = Endpoint(address, self.endpoint.port)
        return {
            "name": name,
            "data-dir": str(folder),
            "listen-client-urls": self._url(listening, 0),
            "advertise-client-urls": self._url(self.endpoint, 0),
            "listen-peer-urls": self._url(listening, 1),
            "initial-advertise-peer-urls": peers[name],
            "initial-cluster": ",".join(f"{peer}={url}" for peer, url in peers.items()),
            **({} if joined is None else {"initial-cluster-state": "existing"}),
            **_SETTINGS,
        }

    def _tls(self, folder: Path, sources: Sequence[str]) -> dict[str, str]:
        if not self._is_on_host:
            return {}
        certificate, key = certify(self._data_dir, self.endpoint.host, sources)
        files = {"trusted-ca-file": AUTHORITY, "cert-file": certificate, "key-file": key}
        paths = {option: str(folder / name) for option, name in files.items()}
        return {"client-cert-auth": "true", **paths}

    def _url(self, endpoint: Endpoint, offset: int) -> str:
        url = Endpoint(endpoint.host, endpoint.port + offset).url
        return url.replace("http", "https", 1) if self._is_on_host else url


def members_here(data_dir: Path, config: ClusterConfig) -> list[EtcdMember]:
    """Return the members of a multi-host etcd that belong on this machine, or are moving here."""
    etcd, learner = config.etcd, config.learner
    if etcd is None or not is_of_new_cluster(etcd):
        return []
    if learner and is_ours(learner.host):
        places = dict(zip(etcd.names, etcd.endpoints, strict=True))
        places[learner.name] = Endpoint(learner.host, etcd.endpoints[0].port)
        moved = replace(etcd, endpoints=tuple(places.values()))
        return [EtcdMember(data_dir, moved, learner.name, learner=learner)]
    names = [name for name in etcd_members_here(etcd) if name not in (config.vacant or ())]
    return [EtcdMember(data_dir, etcd, name, learner=learner or None) for name in names]


def run_etcd_member(path: Path, name: str, log_level: str, *, rebuilds: bool = False) -> NoReturn:
    """Replace this process by an etcd member. Raises InvalidInput, Unavailable."""
    config, data_dir = load_config(path), path.absolute().parent
    member = next((own for own in members_here(data_dir, config) if own.name == name), None)
    if member is None:
        if (
            config.etcd is None
            or name not in etcd_member_names(config)
            or name in (config.vacant or ())
        ):
            raise InvalidInput(f"the configuration has no {name}")
        member = EtcdMember(data_dir, config.etcd, name)
    check_installed()
    arguments = member.arguments(rebuilds=rebuilds)
    arguments.append(f"--log-level={'warn' if log_level in ('info', 'warning') else log_level}")
    log_writer.flush()
    os.execvpe("etcd", ["etcd", *arguments], environment())  # noqa: S606 - no shell is needed


def environment() -> dict[str, str]:
    """Return this process's environment without the variables that would disturb etcd."""
    return {name: value for name, value in os.environ.items() if not _WITHHELD.fullmatch(name)}


def rejoin(others: Access, peer_url: str, *, is_learner: bool) -> dict[str, str]:
    """Have the `others` replace the member at `peer_url` by a new one. Raises Unavailable.

    Returns the URLs of the other members, by their names. It does no harm to repeat this until the member starts.

    etcd refuses a known member that returns empty or outdated, because it may have lost entries that it acknowledged.
    So the others remove it, and add it as a new member, which copies everything. That needs a quorum without it.
    """

    def replace(etcd: Etcd) -> list[ListedMember]:
        members = list_members(etcd)
        for member in tuple(members):
            if member.peer_url == peer_url and member.has_started:
                members = remove_member(etcd, member)
        if any(member.peer_url == peer_url for member in members):
            return members
        if len(members) > len(others.endpoints):
            raise Rejected("etcd has all its members, so another host has taken this one's place")
        return add_member(etcd, peer_url, is_learner=is_learner)

    return _until_listed(others, peer_url, replace)


def await_admission(others: Access, peer_url: str) -> dict[str, str]:
    """Wait until the planner has added a member at `peer_url`. Returns what `rejoin` does. Raises Unavailable."""

    def check_added(etcd: Etcd) -> list[ListedMember]:
        members = list_members(etcd)
        if not any(member.peer_url == peer_url and not member.has_started for member in members):
            raise Rejected("the leading master hasn't added this etcd member")
        return members

    return _until_listed(others, peer_url, check_added)


def have_quorum(others: Access) -> bool:
    """Return whether the `others` have a quorum, by trying a linearizable read."""
    with closing(Etcd(others)) as etcd:
        try:
            etcd.read([get("/")], ETCD_TIMEOUT_MS)
        except Rejected, Unavailable:
            return False
    return True


def _until_listed(
    others: Access, peer_url: str, attempt: Callable[[Etcd], list[ListedMember]]
) -> dict[str, str]:
    """Retry `attempt` until it returns the member list, and return the peer URLs other than `peer_url`, by name."""
    deadline_s = time.monotonic() + HOST_CHANGE_MS / 1000
    with closing(Etcd(others)) as etcd:
        while True:
            try:
                members = attempt(etcd)
                break
            except (Rejected, Unavailable) as error:
                if time.monotonic() > deadline_s:
                    raise Unavailable(
                        "this etcd member needs a copy of the data, and the others can't add it yet. "
                        f"They do so once all of them work, or have been removed: {error}"
                    ) from error
            time.sleep(_RETRY_S)
    return {
        member.name or member.id: member.peer_url
        for member in members
        if member.peer_url != peer_url
    }
