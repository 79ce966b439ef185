"""The data directory of a cluster on one machine: what is in it, and how it is created.

    cluster.json    where the processes are (cluster/config.py)
    genesis.json    the chain, copied at the first start; beside it a summary of its accounts
    lock            held by the launcher and the master (cluster/data_lock.py)
    lock-slave-0 …  held by each slave
    secret          what the processes prove to one another, mode 0600
    jwt.hex         the token of the admin port, mode 0600
    faucet.key      the private key of the live page's faucet, if it has one; mode 0600
    producer.key    the keys with which it signs blocks, or would as a follower that takes over; mode 0600
    evidence/       a follower's proof that the producer has lied
    follower-1/ …   with --clusters, the data directories of the other clusters
    logs/           one file per process
    run/            one file per process with its process id
    master-0/ …     the root chain, as each master has it
    etcd-0/ …       the masters' log, if there are several
    format-2/       after a migration, the old release's data (cluster/migration/directory.py)
    slave-0/ …      the shards of each slave, the topology as it last heard it, and the journal of its pools
    txpool.journal  that journal, of a development chain

A later start continues the same chain with the same processes, and refuses options that ask for others. Only the
ports, processes and rules for clients, the time between blocks, how many are kept, whom it follows, and whether there
are several masters can change.
"""

from __future__ import annotations

import contextlib
import secrets
import shutil
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.config import (
    CONFIG_FILE,
    ClusterConfig,
    SlaveConfig,
    create_secret,
    load_config,
    save_config,
    with_retention,
)
from cluster.data_lock import LOCK_FILE, SLAVE_LOCK_PREFIX, DataLock
from cluster.disk.checkpoint import is_database
from cluster.disk.durable import make_folder, write_file
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology
from cluster.following.keys import KEY_FILE, add_key, give_key
from cluster.gateway.page.faucet import FAUCET_FILE, faucet_key_beside
from cluster.genesis_file import DEVNET, load_genesis, save_genesis
from cluster.local.chosen_chain import continue_chain, new_chain
from cluster.local.client_rules import ClientRules, with_rules
from cluster.local.etcd_member import member_names
from cluster.local.joining.chain import Joining, check_followable, followed_chain
from cluster.local.lost_member import mark_as_new
from cluster.local.ports import PortReservations
from cluster.local.shape import (
    LOOPBACK,
    Replicas,
    RpcPorts,
    chosen_rpc_ports,
    new_config,
    with_gateway_processes,
    with_replicas,
    with_rpc_ports,
)
from cluster.local.sizing.choice import SMALL_MACHINE_CORES, choose
from cluster.migration.building import OLD_MASTER
from cluster.migration.directory import GENESIS_FILE, check_is_current, needs_migration
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis, edited_since
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Corrupt, InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.following.urls import check_url
from quarkparsec.progress import Track, untracked
from quarkparsec.root.retention.window import parse_retention
from quarkparsec.root.store import RootStore
from quarkparsec.types import is_shard_count


class Options(NamedTuple):
    """The options of the launcher that shape the cluster."""

    genesis: Path | None
    """The genesis file. None means the chain in the data directory, or else the development chain."""
    shards: int | None
    slaves: int | None
    """The number of slaves. None means as many as before, or else as many as suit the cores."""
    rpc_port: int
    """The port for JSON-RPC. Here and for the admin port, 0 means any free one."""
    admin_port: int
    min_epoch_ms: int | None
    replicas: Replicas | None = None
    """The replicas of each shard. None means as many as before, or else one."""
    rules: ClientRules = ClientRules()
    dev: bool = False
    """Whether it is a development chain."""
    keep_blocks: str | None = None
    """The blocks to keep. None means as before, or else all."""
    joining: Joining = Joining()
    gateways: int | None = None
    """The processes behind the JSON-RPC port. None: as many as before, or else as many as suit the cores."""
    cores: int = SMALL_MACHINE_CORES
    """What a new cluster may use."""

    @property
    def rpc_ports(self) -> RpcPorts:
        """The ports for clients."""
        return RpcPorts(self.rpc_port, self.admin_port)


class DataDirectory:
    """The folder, and the names in it."""

    def __init__(self, path: Path) -> None:
        self.path: Final = path.absolute()
        self.config: Final = self.path / CONFIG_FILE
        self.genesis: Final = self.path / GENESIS_FILE
        self.secret: Final = self.path / "secret"
        self.token: Final = self.path / "jwt.hex"
        self.logs: Final = self.path / "logs"
        self.run: Final = self.path / "run"
        self.unfinished_restore: Final = self.path / "unfinished-restore"
        self.unfinished_rewind: Final = self.path / "unfinished-rewind"
        self.unfinished_sync: Final = self.path / "unfinished-sync"

    @property
    def chains(self) -> list[Path]:
        """The root chains of the masters."""
        return sorted(self.path.glob("master-*"))

    def lock(self) -> DataLock:
        """The lock of the folder. Creates the folder if necessary. Raises OSError."""
        make_folder(self.path)
        return DataLock(self.path)

    def check_is_there(self) -> None:
        """Raise Unavailable if there is no cluster's configuration in the folder, or Incompatible."""
        self._check_nothing_is_unfinished()
        if self.unfinished_sync.exists():
            raise Unavailable(
                f"{self.path} is still fetching its state; if that was interrupted, start the cluster again"
            )
        if not self.config.exists():
            raise Unavailable(
                f"{self.path} is not the data directory of a cluster; choose the right one with --data-dir"
            )
        check_is_current(self.path)

    def check_is_ours(self) -> None:
        """Raise InvalidInput if the folder holds other files than a cluster's: --clean would delete them."""
        is_ours = self.config.exists() or (self.path / LOCK_FILE).exists()
        is_ours = is_ours or is_database(self.path / OLD_MASTER)
        if not is_ours and self.path.is_dir() and any(self.path.iterdir()):
            raise InvalidInput(
                f"{self.path} is not empty and not the data directory of a cluster; "
                f"choose another one with --data-dir"
            )

    def check_can_begin(self, options: Options) -> None:
        """Raise InvalidInput if these options need something of the folder that `clear` would delete."""
        _check_has_source(options.joining)
        if options.genesis is not None and options.genesis.resolve().is_relative_to(
            self.path.resolve()
        ):
            raise InvalidInput(f"--clean would delete {options.genesis}; copy it elsewhere first")

    def clear(self) -> None:
        """Delete the contents of the folder except its lock. Raises Rejected while a slave still runs.

        The root chain is deleted last: as long as it is there, `prepare` creates no other chain.
        """
        for path in self.path.glob(f"{SLAVE_LOCK_PREFIX}*"):
            with DataLock(self.path, path.name) as lock:
                lock.take_alone()
        self.config.unlink(missing_ok=True)
        contents = [path for path in self.path.iterdir() if path.name != LOCK_FILE]
        chains = self.chains
        for path in sorted(contents, key=lambda path: path in chains):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()

    def prepare(
        self, options: Options, ports: PortReservations | None = None, track: Track = untracked
    ) -> ClusterConfig:
        """Create what is missing, and return the configuration to run. Raises InvalidInput, Rejected, OSError.

        The ports that it chooses stay reserved in `ports`.
        """
        if ports is None:
            with PortReservations() as briefly:
                return self.prepare(options, briefly, track)
        self._check_nothing_is_unfinished()
        if self.config.exists():
            self._check_chain(options, track)
            config = self._resume(options, ports)
            if options.joining.urls or options.joining.trusted:
                check_followable(
                    load_genesis(self.genesis), options.joining.trusted or config.trusted
                )
        elif self.chains or needs_migration(self.path):
            raise InvalidInput(
                f"{self.path} holds a chain, but {CONFIG_FILE} is missing; "
                f"restore the file, or choose another --data-dir"
            )
        else:
            _check_has_source(options.joining)
            path = options.genesis or DEVNET
            if options.joining.urls:
                text, genesis = followed_chain(
                    options.genesis, options.shards, options.joining, track
                )
            else:
                text, genesis = new_chain(path, options.shards, dev=options.dev, track=track)
            rpc_ports = chosen_rpc_ports(
                options.rpc_ports, options.rules.host or LOOPBACK, None, ports
            )
            config = _for_cores(genesis, options, rpc_ports, ports)
            config = replace(config, min_epoch_ms=options.min_epoch_ms)
            self.create(text, genesis, path, follows=bool(options.joining.urls))
        config = with_retention(with_rules(config, options.rules), options.keep_blocks)
        config = with_gateway_processes(config, options.gateways)
        config = self._with_sources(config, options.joining)
        self.make_folders()
        mark_as_new([self.path / name for name in member_names(config)])
        save_config(self.config, config)
        return config

    def make_folders(self) -> None:
        """Create the folders for logs and process ids."""
        for folder in (self.logs, self.run):
            folder.mkdir(exist_ok=True)

    def create(
        self, text: bytes, genesis: Genesis, source: Path | None = None, *, follows: bool = False
    ) -> None:
        """Write a new cluster's genesis file, and new secrets. Raises OSError.

        `genesis` is the parsed `text`, and `source` the file that it came from. A cluster that `follows` takes none
        of the keys beside that.
        """
        make_folder(self.path)
        save_genesis(self.genesis, text, genesis)
        self.create_secrets()
        if follows:
            return
        give_key(self.path, genesis, source)
        if source is not None and (key := faucet_key_beside(source)).is_file():
            write_file(self.path / FAUCET_FILE, key.read_bytes(), private=True)

    def create_secrets(self) -> None:
        """Write new secrets. Raises OSError."""
        create_secret(self.secret)
        write_file(self.token, f"{secrets.token_hex(32)}\n".encode(), private=True)

    # --- slaves that come and go

    def add_slave(
        self, name: str, host: str, port: int | None, ports: PortReservations
    ) -> SlaveConfig:
        """The configuration of a slave. A new one gets the next free port. Raises InvalidInput."""
        config = load_config(self.config)
        known = next((slave for slave in config.slaves if slave.name == name), None)
        if known is not None:
            return known
        taken = [one.port for one in config.masters] + [one.port for one in config.slaves]
        slave = SlaveConfig(name, host, port or ports.next_free(host, max(taken) + 1, 1, taken)[0])
        self._set_slaves(config, [*config.slaves, slave])
        return slave

    def forget_slave(self, name: str) -> None:
        """Drop a slave that left the cluster, so that the next start does not start it."""
        config = load_config(self.config)
        self._set_slaves(config, [slave for slave in config.slaves if slave.name != name])

    def _set_slaves(self, config: ClusterConfig, slaves: list[SlaveConfig]) -> None:
        save_config(self.config, replace(config, slaves=slaves))

    # --- within

    def _with_sources(self, config: ClusterConfig, joining: Joining) -> ClusterConfig:
        """A follower gets a key of its own, so that it can take over."""
        if joining.urls:
            config = replace(config, follow=joining.urls)
            if not (self.path / KEY_FILE).exists():
                add_key(self.path / KEY_FILE)
        if joining.sync == "snap" and config.follow and not self.chains:
            make_folder(self.unfinished_sync)
        return config if joining.trusted is None else replace(config, trust=data(joining.trusted))

    def _check_nothing_is_unfinished(self) -> None:
        if self.unfinished_restore.exists():
            raise Unavailable(
                f"a restore into {self.path} has not finished; if it was killed, run it again"
            )
        if self.unfinished_rewind.exists():
            raise Unavailable(
                f"a rewind of {self.path} has not finished; `quarkparsec rewind` completes it"
            )

    def _check_chain(self, options: Options, track: Track) -> None:
        """Raise InvalidInput if the options ask for another chain than the one in the folder."""
        held = load_genesis(self.genesis, track)
        block_0 = self._block_0()
        if block_0 is not None and block_0.header.prevrandao != held.hash:
            raise InvalidInput(f"{self.genesis}: {edited_since(block_0, held)}")
        if held.development != options.dev:
            kind, flag = ("a", "with") if held.development else ("no", "without")
            raise InvalidInput(
                f"{self.path} holds {kind} development chain; start it {flag} --dev, "
                f"or choose another --data-dir"
            )
        if options.shards is not None:
            self._check_shards(held, options.shards)
        if options.genesis is not None:
            shards = None if options.shards is None else held.shard_count
            continue_chain(self.genesis, held, options.genesis, shards, track)

    def _block_0(self) -> RootBlock | None:
        """The beginning of the root chain. None if it can't be read; the master will say why."""
        for path in filter(is_database, self.chains):
            with (
                contextlib.suppress(QuarkparsecError),
                contextlib.closing(LevelDBStore(path)) as store,
            ):
                return RootStore(store).require(0)
        return None

    def _check_shards(self, held: Genesis, shards: int) -> None:
        """Raise InvalidInput unless the chain has had so many shards at some time."""
        count = self._shard_count(held)
        if not (is_shard_count(shards) and held.shard_count <= shards <= count):
            raise InvalidInput(
                f"the chain in {self.path} has {count} shards, not {shards}; start it without "
                f"--shards (scripts/reshard.py then doubles them), or choose another --data-dir"
            )

    def _shard_count(self, held: Genesis) -> int:
        """How many shards the chain has now, as its slaves last heard. Splits don't change the genesis file."""
        counts = [held.shard_count]
        for path in self.path.glob(f"*/{TOPOLOGY_FILE}"):
            with contextlib.suppress(Corrupt):  # the slave will ask the master again
                topology = load_topology(path)
                counts += [] if topology is None else [topology.shard_count]
        return max(counts)

    def _resume(self, options: Options, ports: PortReservations) -> ClusterConfig:
        held = load_config(self.config)
        if len({master.host for master in held.masters}) > 1:
            raise InvalidInput(
                f"{self.path} belongs to a cluster on several hosts; "
                f"start this machine's part with scripts/run_host.py"
            )
        if options.slaves not in (None, len(held.slaves)):
            raise InvalidInput(
                f"this cluster has {len(held.slaves)} slaves; start it without --slaves, "
                f"then add more with scripts/run_slave.py"
            )
        host = options.rules.host or (held.gateways[0].host if held.gateways else LOOPBACK)
        rpc_ports = chosen_rpc_ports(options.rpc_ports, host, held, ports)
        replicas = options.replicas or held.replicas
        if replicas != held.replicas:
            if 1 not in (replicas, held.replicas):
                raise InvalidInput(
                    f"this cluster has {held.replicas} replicas; start it with --replicas 1 first"
                )
            held = with_replicas(held, replicas, rpc_ports, ports)
        held = replace(held, min_epoch_ms=options.min_epoch_ms)
        return with_rpc_ports(held, rpc_ports, ports)


def _for_cores(
    genesis: Genesis, options: Options, rpc_ports: RpcPorts, ports: PortReservations
) -> ClusterConfig:
    """The configuration of a new cluster. A development chain is one process, whatever the cores are."""
    replicas = options.replicas or 1
    cores = SMALL_MACHINE_CORES if options.dev else options.cores
    slaves, gateways = choose(cores, genesis.shard_count, replicas, options.slaves)
    config = new_config(genesis, replicas, slaves, rpc_ports, ports)
    return with_gateway_processes(config, gateways)


def _check_has_source(joining: Joining) -> None:
    if joining != Joining() and not joining.urls:
        raise InvalidInput("--trust and --sync belong to --follow, which a new follower needs")


def check_options(options: Options) -> None:
    """Raise InvalidInput if the options contradict each other."""
    for url in options.joining.urls:
        check_url(url)
    if options.dev and options.joining.urls:
        raise InvalidInput(
            "a development chain can go back, so it can't follow another; leave out --dev"
        )
    if options.dev and (options.replicas or 1) > 1:
        raise InvalidInput("a development chain has one replica; start it without --replicas")
    if options.dev and (options.gateways or 1) > 1:
        raise InvalidInput("a development chain runs in one process; start it without --gateways")
    if parse_retention(options.keep_blocks or "all") is not None and options.dev:
        raise InvalidInput(
            "a development chain may go back to any block, so it keeps all; start it without --keep-blocks"
        )
    if options.rpc_port and options.rpc_port == options.admin_port:
        raise InvalidInput(
            f"the JSON-RPC port and the admin port are both {options.rpc_port}; choose another --admin-port"
        )
