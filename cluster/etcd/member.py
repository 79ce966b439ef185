"""Runs an etcd member. The process becomes etcd, so that it ends with its launcher as the cluster's others do.

On one machine, members listen only on loopback. On several hosts, they ask everybody for a certificate. There, an
operator may run them instead, with a configuration file from here that names the same folder.

Each member has two ports in a row: the one in the configuration for the masters, and the next one for the other
members.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NoReturn

from cluster.configuration.cluster_file import Endpoint, EtcdConfig, load_config
from cluster.disk import bounded
from cluster.disk.durable import write_file
from cluster.etcd.certificates import AUTHORITY, AUTHORITY_KEY, certify
from cluster.etcd.joining import join, remove
from cluster.limits import REPORT_MS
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
    etcd_of_hosts,
    is_ours,
)
from cluster.master.etcd import Access, load_access
from quarkparsec.errors import InvalidInput, Rejected, Unavailable

HOST_FOLDER: Final = Path("etcd/member")

_STOPPING_S: Final = 10.0
"""A launcher stops a member that has moved within seconds. One that an operator runs is removed after this time."""

_WITHHELD: Final = re.compile(r"(?i:(https?|all)_proxy)|ETCD_(?!UNSUPPORTED_ARCH$).*")
"""Variables that etcd doesn't get. It would reach the other members through a follower's proxy, and take the settings
of another etcd, or end if one repeats a flag. The exception is no setting: some processors need it."""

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


def is_of_new_cluster(config: EtcdConfig) -> bool:
    """Whether `quarkparsec new-cluster` has set an etcd up. Otherwise it is the launcher's, or the operator's own."""
    return config == etcd_of_hosts(config.endpoints)


class EtcdMember:
    """One member, with its files in a data directory."""

    def __init__(self, data_dir: Path, config: EtcdConfig, name: str) -> None:
        self.name: Final = name
        self._data_dir: Final = data_dir
        self._config: Final = config
        self._is_on_host: Final = is_of_new_cluster(config)
        self.endpoint: Final = config.endpoints[config.names.index(name)]

    @property
    def folder(self) -> Path:
        """Where it keeps its data."""
        is_alone = self._is_on_host and etcd_members_here(self._config) == [self.name]
        return self._data_dir / (HOST_FOLDER if is_alone else self.name)

    @property
    def configuration(self) -> Path:
        """The file with which an operator starts the member."""
        return self._data_dir / f"etcd/{self.endpoint.host}.yml"

    @property
    def access(self) -> Access:
        """How to reach all members. Raises InvalidInput."""
        if self._is_on_host:
            return load_access(self._data_dir, self._config)
        return Access(self._config.endpoints, None, None)

    def join(self, former_hosts: Collection[str] = ()) -> dict[str, str]:
        """Have the others take this member in, which has no data. Returns them. Raises Unavailable.

        They remove the members at its `former_hosts`. Raises Rejected instead of having one removed that works.
        """
        host, port = self.endpoint.host, self.endpoint.port
        if not is_ours(host):  # this host has been replaced, and is about to stop
            raise Rejected(f"{self.name} runs on {host}, which isn't this machine")
        if answers(host, port):
            raise Rejected(f"{self.name} has no data, and another etcd runs at port {port}")
        others = [each for each in self._config.endpoints if each != self.endpoint]
        former = {Endpoint(host, self.endpoint.port) for host in former_hosts} - {*others}
        _let_stop(former)
        access = self.access._replace(endpoints=tuple(others))
        return join(access, self._url(self.endpoint, 1), [self._url(each, 1) for each in former])

    def remove(self, host: str) -> None:
        """Have the others remove this member at a host that it has left. Raises Rejected, Unavailable."""
        others = tuple(each for each in self._config.endpoints if each != self.endpoint)
        _let_stop([former := Endpoint(host, self.endpoint.port)])
        remove(
            self.access._replace(endpoints=others),
            self._url(former, 1),
        )

    def arguments(self) -> list[str]:
        """The flags of etcd. If the member has lost its data, it joins anew. Raises Unavailable."""
        if (address := address_of(self.endpoint.host)) is None:
            raise Unavailable(f"the host {self.endpoint.host} is unknown")
        is_lost = not (has_data(self.folder) or (self.folder / NEW_MARK).exists())
        options = self._options(self.folder, address, self.join() if is_lost else None)
        for option, value in self._tls(self._data_dir, self._sources()).items():
            options |= {option: value, f"peer-{option}": value}
        return [f"--{option}={value}" for option, value in options.items()]

    def write_configuration(self, joined: Mapping[str, str] | None = None) -> Path:
        """Write the file with which an operator starts it in the data directory. `joined`: the result of `join`."""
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
        """Give the operator's file a certificate that the other members accept. Returns whether that changes it."""
        if not ((sources := self._sources()) and self.configuration.exists()):
            return False
        certificate, key = certify(self._data_dir, self.endpoint.host, sources)
        before = bounded.read_file(self.configuration, bounded.NOTE).decode()
        text = before.replace(f" cert-file: {AUTHORITY}\n", f" cert-file: {certificate}\n")
        text = text.replace(f" key-file: {AUTHORITY_KEY}\n", f" key-file: {key}\n")
        if text != before:
            write_file(self.configuration, text.encode())
        return text != before

    # --- within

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
        """What a member needs to know, besides certificates. The names are etcd's own.

        It listens at `address`, because etcd takes no host's name for that.
        """
        peers = {
            each.host if self._is_on_host else name: self._url(each, 1)
            for name, each in zip(self._config.names, self._config.endpoints, strict=True)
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
            "initial-cluster": ",".join(f"{each}={url}" for each, url in peers.items()),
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


def _let_stop(former: Collection[Endpoint]) -> None:
    """Wait briefly for launchers to stop these members. One that leads then transfers that, without an election."""
    deadline_s = time.monotonic() + _STOPPING_S
    while time.monotonic() < deadline_s and any(answers(it.host, it.port) for it in former):
        time.sleep(REPORT_MS / 1000)


def run_etcd_member(path: Path, name: str, log_level: str) -> NoReturn:
    """Replace this process by an etcd member. Raises InvalidInput, Unavailable."""
    config = load_config(path)
    if config.etcd is None or name not in etcd_member_names(config):
        raise InvalidInput(f"the configuration has no {name}")
    check_installed()
    arguments = EtcdMember(path.absolute().parent, config.etcd, name).arguments()
    arguments.append(f"--log-level={'warn' if log_level in ('info', 'warning') else log_level}")
    os.execvpe("etcd", ["etcd", *arguments], environment())  # noqa: S606 - no shell is needed


def environment() -> dict[str, str]:
    """The variables of this process that etcd may get."""
    return {name: value for name, value in os.environ.items() if not _WITHHELD.fullmatch(name)}
