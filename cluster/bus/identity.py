"""What every process of a cluster loads first: the configuration, the chain and the secret."""

from collections.abc import Collection, Iterator
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from cluster.bus.address_book import AddressBook, CurrentPlace, Place
from cluster.bus.credentials import Credentials, PresentSecrets
from cluster.configuration.cluster_file import (
    CONFIG_FILE,
    ClusterConfig,
    GatewayConfig,
    load_config,
    load_secrets,
)
from cluster.configuration.genesis_file import load_genesis
from cluster.disk.watched import Watched
from quarkparsec.chain.genesis import Genesis
from quarkparsec.primitives.progress import Track, untracked
from quarkparsec.wire.session import Peer, Role


class Identity(NamedTuple):
    """The cluster that a process belongs to."""

    folder: Path
    """The data directory: the folder of the configuration file."""
    config: ClusterConfig
    genesis: Genesis
    secret: bytes
    """The secret that was in use when the process started."""
    addresses: AddressBook | None = None
    secrets: PresentSecrets | None = None
    file_name: str = CONFIG_FILE
    """The name of the configuration file."""
    has_separate_gateway: bool = False
    """Whether a single master's gateway is a process of its own, as the launchers run it."""

    @property
    def gateway_in_master(self) -> GatewayConfig | None:
        """The gateway of which the master's process serves the admin port, and unless it has `own_process`, the other
        port, too."""
        return None if self.has_separate_gateway else self.config.masters_gateway

    @property
    def file(self) -> Path:
        """The configuration file."""
        return self.folder / self.file_name

    def present_config(self) -> ClusterConfig:
        """Return the current contents of cluster.json, whose hosts may have changed since the process started."""
        return (self.addresses.config() if self.addresses else None) or self.config

    def place(self, name: str, at_start: Place) -> Place:
        """Return the address of the master or etcd member `name`, which follows it to another host."""
        return at_start if self.addresses is None else CurrentPlace(self.addresses, name, at_start)

    def masters(self, without: str = "") -> Collection[Place]:
        """Return a live view of the masters' addresses, except that of `without`. It includes masters that are added
        later."""
        return _PresentMasters(self, without)

    def credentials(self, role: Role, name: str) -> Credentials:
        """Return the bus credentials for a process with this `role` and `name`."""
        return Credentials(Peer(role, name), self.secrets or self.secret, self.genesis.hash)


class _PresentMasters(Collection[Place]):
    """The masters that cluster.json listed when the process started, and those that it lists now."""

    def __init__(self, identity: Identity, without: str) -> None:
        self._identity: Final = identity
        self._without: Final = without

    def __iter__(self) -> Iterator[Place]:
        identity = self._identity
        every = *identity.present_config().masters, *identity.config.masters
        named = {master.name: master for master in every if master.name != self._without}
        return (identity.place(name, master) for name, master in named.items())

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __contains__(self, place: object) -> bool:
        return any(place == master for master in self)


def load_identity(path: Path, track: Track = untracked) -> Identity:
    """Read the configuration file at `path`, and the genesis file and the secret that it names. Raises
    InvalidInput."""
    config = load_config(path)
    folder = path.absolute().parent
    genesis = load_genesis(folder / config.genesis, track)
    if config.min_epoch_ms is not None:  # the operator's choice, not part of the chain
        genesis = msgspec.structs.replace(
            genesis, min_epoch_ms=config.min_epoch_ms, full_epoch_ms=0
        )
    secrets = Watched([folder / config.secret], partial(load_secrets, folder / config.secret))
    addresses = AddressBook(path.absolute())
    return Identity(folder, config, genesis, secrets()[0], addresses, secrets, path.name)
