"""The data directory of a cluster on one machine: what is in it, and how it is created.

    cluster.json    where the processes are (cluster/configuration/cluster_file.py)
    last-valid.json what restarted processes read instead, while cluster.json is invalid
    genesis.json    the chain, copied at the first start; beside it a summary of its accounts
    lock            held by the launcher and the master (cluster/disk/data_lock.py)
    lock-slave-0 …  held by each slave
    secret          authenticates the processes to one another, mode 0600
    jwt.hex         the token of the admin port, mode 0600
    token.key       signs the tokens of JSON-RPC's users, mode 0600; beside it withdrawn-tokens.txt
    faucet.key      the private key of the live page's faucet, if it has one; mode 0600
    producer.key    the keys with which it signs blocks, or would as a follower that takes over; mode 0600
    last-backup.txt when `backup` last succeeded here
    backup-blocks.json  which blocks of the continuous backup are this chain's, and which were given up
    evidence/       a follower's proof that the producer has misbehaved
    follower-1/ …   with --clusters, the data directories of the other clusters
    logs/           one file per process
    run/            one file per process with its process id, and the settings that each launcher has started with
    master-0/ …     the root chain, as each master has it
    etcd-0/ …       the masters' log, if there are several
    format-2/       after a migration, the old release's data (cluster/migration/directory.py)
    slave-0/ …      the shards of each slave, the last topology that it received, and the journal of its pools
    txpool.journal  that journal, of a development chain

A later start continues the same chain with the same processes, and refuses options that ask for others.
cluster/local/options/table.py says which flags can change, and how long each lasts.
"""

import contextlib
import re
import secrets
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final, NamedTuple

import click
from msgspec.structs import replace

from cluster.command_line.private_keys import PROMPT, Password
from cluster.configuration.cluster_file import (
    CONFIG_FILE,
    ClusterConfig,
    ReplicaCount,
    SlaveConfig,
    check_config,
    create_secret,
    load_config,
    save_config,
)
from cluster.configuration.genesis_file import DEVNET, load_genesis, save_genesis
from cluster.disk import bounded
from cluster.disk.checkpoint import is_database
from cluster.disk.data_lock import LOCK_FILE, SLAVE_LOCK_PREFIX, DataLock, is_in_use
from cluster.disk.durable import is_private, make_folder, write_file
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.own_files import configured_names, delete_all, has_cluster, keys_in, own_paths
from cluster.disk.topology_file import TOPOLOGY_FILE, load_topology
from cluster.gateway.page.faucet_key import FAUCET_FILE
from cluster.local.directory.chosen_chain import continue_chain, new_chain
from cluster.local.directory.etcd_member import etcd_member_names, mark_as_new
from cluster.local.directory.first_keys import FirstKeys, first_keys, give_keys
from cluster.local.directory.hosts import answers, is_ours
from cluster.local.directory.ports import PortReservations, check_can_listen
from cluster.local.directory.rollback import Rollback
from cluster.local.directory.shape import (
    LOOPBACK,
    RpcPorts,
    chosen_rpc_ports,
    new_config,
    with_gateway_processes,
    with_replicas,
    with_rpc_ports,
)
from cluster.local.joining.chain import Joining, check_followable, followed_chain
from cluster.local.options.access_options import give_token_key
from cluster.local.options.backup_options import check_can_back_up
from cluster.local.options.changes import Override, configured_min_epoch_ms, record, with_changes
from cluster.local.sizing.choice import SMALL_MACHINE_CORES, choose
from cluster.migration.directory import GENESIS_FILE, check_is_current, needs_migration
from cluster.network.keys import KEY_FILE, add_key, read_keys
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis, edited_since
from quarkparsec.errors import Corrupt, Incompatible, InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.network.urls import check_url
from quarkparsec.primitives.progress import Track, untracked
from quarkparsec.root.retention import parse_retention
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
    """The least time between two blocks. None means as before, or else as in the genesis file."""
    replicas: ReplicaCount | None = None
    """The replicas of each shard. None means as many as before, or else one."""
    dev: bool = False
    """Whether it is a development chain."""
    joining: Joining = Joining()
    cores: int = SMALL_MACHINE_CORES
    """The number of cores that a new cluster may use."""
    changes: Mapping[str, Any] = {}
    """The remembered flags that are given, by their fields in cluster.json."""
    password: Password = PROMPT
    """The password of keystores beside the genesis file."""

    @property
    def host(self) -> str | None:
        """The address for clients, if one is given."""
        return self.changes.get("gateways.host")

    @property
    def rpc_ports(self) -> RpcPorts:
        """The ports for clients."""
        return RpcPorts(self.rpc_port, self.admin_port)


class Plan(NamedTuple):
    """What a start writes into its data directory."""

    config: ClusterConfig
    genesis: Genesis
    text: bytes | None
    """The genesis file, if it is new or has other settings."""
    source: Path | None = None
    """The file from which a new chain comes. None if the chain exists."""
    notes: Sequence[str] = ()
    """The lines to print once the plan is written."""
    keeps_processes: bool = False
    """Whether the chain has run before, with the same masters and slaves, and in the same role."""
    override: Override | None = None
    keys: FirstKeys = MappingProxyType({})


class DataDirectory:
    """A data directory, and the paths in it."""

    def __init__(self, path: Path) -> None:
        self.path: Final = path.absolute()
        self.config: Final = self.path / CONFIG_FILE
        self.last_valid: Final = self.path / "last-valid.json"
        self.genesis: Final = self.path / GENESIS_FILE
        self.secret: Final = self.path / "secret"
        self.token: Final = self.path / "jwt.hex"
        self.logs: Final = self.path / "logs"
        self.run: Final = self.path / "run"
        self.unfinished_restore: Final = self.path / "unfinished-restore"
        self.unfinished_rewind: Final = self.path / "unfinished-rewind"
        self.unfinished_sync: Final = self.path / "unfinished-sync"
        self._valid: ClusterConfig | None = None

    @property
    def chains(self) -> list[Path]:
        """The root chains of the masters, without copies that somebody keeps beside them."""
        names = configured_names(self.path)
        return [
            path
            for path in sorted(self.path.glob("master-*"))
            if path.name in names or re.fullmatch(r"master-\d+(\.damaged)?", path.name)
        ]

    def lock(self) -> DataLock:
        """Return the folder's lock, without taking it. Creates the folder if necessary. Raises OSError."""
        make_folder(self.path)
        return DataLock(self.path)

    def lock_exclusively(self, locks: ExitStack, rollback: Rollback) -> DataLock:
        """Lock the folder exclusively until `locks` is closed. `rollback` deletes the lock file and the folder if
        they are new. Raises Rejected."""
        rollback.watch_folders(self.path)
        is_new = not (self.path / LOCK_FILE).exists()
        lock = locks.enter_context(self.lock())
        lock.take_exclusive()
        if is_new:  # or the folder would pass for a cluster's
            rollback.created(self.path / LOCK_FILE)
        return lock

    def check_is_there(self) -> None:
        """Raise Unavailable unless the folder holds a complete cluster, and Incompatible if that needs a
        migration."""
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

    def check_no_other_cluster_answers(self) -> None:
        """Raise Unavailable if this folder's cluster is stopped, and another program listens at one of its ports.

        A command would otherwise show, pay on or change that one. A cluster with masters on other machines may run
        without this folder, and so may one of which the folder has only the configuration.
        """
        try:
            if not self.chains or is_in_use(self.path):
                return
        except OSError:  # the lock belongs to another user
            return
        config = load_config(self.config)
        hosts = {master.host for master in config.masters}
        if len(hosts) > 1 or not all(map(is_ours, hosts)):
            return
        for gateway in config.gateways:
            for place in gateway, gateway.admin:
                if is_ours(place.host) and answers(place.host, place.port):
                    raise Unavailable(
                        f"the cluster in {self.path} isn't running, and another one answers at its port {place.port}"
                    )

    def check_is_ours(self, *, is_cleared: bool = False) -> None:
        """Raise InvalidInput if the folder holds unrelated files instead of a cluster. `is_cleared` says that
        `--clean` was given."""
        if has_cluster(self.path) or not self.path.is_dir():
            return
        names = {path.name for path in self.path.iterdir()}
        if is_cleared:
            is_foreign = any(name != LOCK_FILE and not name.endswith(".new") for name in names)
        else:  # a start says what is wrong with a configuration, and replaces no file
            is_foreign = bool(names) and not names & {CONFIG_FILE, LOCK_FILE}
        if is_foreign:
            raise self._unrelated_files_error()

    def check_clean_keeps_genesis(self, options: Options) -> None:
        """Raise InvalidInput if `clear` would delete the genesis file that `options` name."""
        if options.genesis is not None and any(
            options.genesis.resolve().is_relative_to(path)
            for path in own_paths(self.path.resolve())
        ):
            raise InvalidInput(f"--clean would delete {options.genesis}; copy it elsewhere first")

    def check_no_slave_runs(self) -> None:
        """Raise Rejected if a slave still runs in this folder, having outlived its launcher."""
        for path in self.path.glob(f"{SLAVE_LOCK_PREFIX}*"):
            if path.is_file():
                with DataLock(self.path, path.name) as lock:
                    lock.take_exclusive()

    def clear(self) -> None:
        """Delete what the node has written, except the folder's lock. Raises Rejected while a slave still runs."""
        self.check_no_slave_runs()
        delete_all(own_paths(self.path))

    def prepare(
        self, options: Options, ports: PortReservations | None = None, track: Track = untracked
    ) -> ClusterConfig:
        """Plan and write at once, and return the configuration to run. Raises InvalidInput, Rejected, OSError."""
        with PortReservations() as briefly, Rollback() as rollback:
            plan = self.plan(options, ports or briefly, track)
            self.write(plan, options.joining, rollback)
        return plan.config

    def plan(
        self, options: Options, ports: PortReservations, track: Track, *, is_cleared: bool = False
    ) -> Plan:
        """Work out what a start with `options` must write, without writing anything. Raises InvalidInput, Rejected,
        OSError.

        The ports that it chooses stay reserved in `ports`. `is_cleared`: the folder is emptied before the writing.
        """
        if not is_cleared:
            self._check_nothing_is_unfinished()
        if not is_cleared and self.config.exists():
            plan = self._plan_next_start(options, ports, track)
        elif not is_cleared and (self.chains or needs_migration(self.path)):
            raise InvalidInput(
                f"{self.path} holds a chain, but {CONFIG_FILE} is missing; "
                f"restore the file, or choose another --data-dir"
            )
        else:
            plan = _plan_first_start(options, ports, track)
            self._check_replaces_nothing(plan)
        config = with_changes(plan.config, options.changes, self.path)
        if options.joining.anchor and not config.follow:
            raise InvalidInput(
                "--anchor needs --follow; without a source, there are no blocks to verify against it"
            )
        if options.min_epoch_ms is not None:
            plan = plan._replace(override=Override(options.min_epoch_ms, config.min_epoch_ms))
            config = replace(config, min_epoch_ms=options.min_epoch_ms)
        check_config(config, has_begun=plan.source is None and bool(self.chains))
        is_new = is_cleared or not self.chains
        check_can_back_up(config, plan.genesis, self.path, before=plan.config, is_new=is_new)
        return plan._replace(config=config)

    def write(self, plan: Plan, joining: Joining, rollback: Rollback) -> None:
        """Create what is missing, and save the configuration. Raises OSError."""
        members = [self.path / name for name in etcd_member_names(plan.config)]
        rollback.watch_folders(self.path)
        rollback.watch(self.unfinished_sync, *members)
        rollback.watch_folders(self.logs)
        rollback.watch_folders(self.run)
        if plan.text is not None and plan.source is not None:
            self.create(plan.text, plan.genesis, plan.keys, rollback)
        elif plan.text is not None:
            self._save_genesis(plan.text, plan.genesis, rollback)
        if joining.urls and not (self.path / KEY_FILE).exists():  # so that it can take over
            rollback.watch(self.path / KEY_FILE)
            add_key(self.path / KEY_FILE)
        if joining.sync == "snap" and plan.config.follow and not self.chains:
            make_folder(self.unfinished_sync)
        give_token_key(self.path, plan.config, rollback)
        self.make_folders()
        mark_as_new(members)
        rollback.watch(self.config)
        record(self.path, plan.override, rollback)
        save_config(self.config, plan.config)
        self.last_valid.unlink(missing_ok=True)
        for note in plan.notes:
            click.echo(note)

    def make_folders(self) -> None:
        """Create the folders for logs and process ids."""
        for folder in (self.logs, self.run):
            folder.mkdir(exist_ok=True)

    def create(self, text: bytes, genesis: Genesis, keys: FirstKeys, rollback: Rollback) -> None:
        """Write a new cluster's genesis file, keys and secrets. `genesis` is the parsed `text`. Raises OSError."""
        make_folder(self.path)
        self._save_genesis(text, genesis, rollback)
        rollback.watch(self.secret, self.token, self.path / KEY_FILE, self.path / FAUCET_FILE)
        self.create_secrets()
        give_keys(self.path, keys)

    def create_secrets(self) -> None:
        """Write new secrets. Raises OSError."""
        create_secret(self.secret)
        write_file(self.token, f"{secrets.token_hex(32)}\n".encode(), private=True)

    def config_to_start_with(self) -> tuple[Path, str]:
        """Return the configuration file for a process that starts now, and an error message or "". If cluster.json is
        invalid, the file is a copy of its last valid contents. Raises OSError.

        A mistake in that file must not keep a running cluster from restarting its processes.
        """
        try:
            self._valid = load_config(self.config)
        except InvalidInput as mistake:
            if self._valid is not None:
                save_config(self.last_valid, self._valid)
                return self.last_valid, str(mistake)
        except Incompatible:  # the process says so, with the status for it
            pass
        return self.config, ""

    # --- adding and removing slaves

    def add_slave(
        self, name: str, host: str, port: int | None, ports: PortReservations, rollback: Rollback
    ) -> SlaveConfig:
        """Add the slave `name` to cluster.json unless it is there, and return its entry. Without `port`, it gets the
        next free one. Raises InvalidInput, Rejected."""
        config = load_config(self.config)
        known = next((slave for slave in config.slaves if slave.name == name), None)
        if known is not None:
            return known
        taken = [master.port for master in config.masters] + [
            slave.port for slave in config.slaves
        ]
        slave = SlaveConfig(name, host, port or ports.next_free(host, max(taken) + 1, 1, taken)[0])
        check_config(replace(config, slaves=[*config.slaves, slave]), has_begun=bool(self.chains))
        check_can_listen(slave)
        before = bounded.read_file(self.config, bounded.JSON_TEXT)
        self._set_slaves(config, [*config.slaves, slave])
        after = bounded.read_file(self.config, bounded.JSON_TEXT)

        def undo() -> None:
            """Restore cluster.json. If it has changed again meanwhile, remove only this slave."""
            if bounded.read_file(self.config, bounded.JSON_TEXT) == after:
                write_file(self.config, before, private=is_private(self.config))
            else:
                with contextlib.suppress(QuarkparsecError):
                    self.forget_slave(name)

        rollback.on_failure(undo)
        return slave

    def forget_slave(self, name: str) -> None:
        """Drop a slave that left the cluster, so that the next start does not start it."""
        config = load_config(self.config)
        self._set_slaves(config, [slave for slave in config.slaves if slave.name != name])

    def _set_slaves(self, config: ClusterConfig, slaves: list[SlaveConfig]) -> None:
        save_config(self.config, replace(config, slaves=slaves))

    # --- internals

    def _unrelated_files_error(self) -> InvalidInput:
        return InvalidInput(
            f"{self.path} is not empty and not the data directory of a cluster; "
            f"choose another one with --data-dir"
        )

    def _check_replaces_nothing(self, plan: Plan) -> None:
        """Raise InvalidInput if a new cluster would write over files that no cluster has written."""
        if not has_cluster(self.path) and (
            keys_in(self.path)
            or (
                self.genesis.exists()
                and bounded.read_file(self.genesis, bounded.GENESIS_TEXT) != plan.text
            )
        ):
            raise self._unrelated_files_error()

    def _save_genesis(self, text: bytes, genesis: Genesis, rollback: Rollback) -> None:
        rollback.watch(self.genesis, self.genesis.with_suffix(".summary"))
        save_genesis(self.genesis, text, genesis)

    def _plan_next_start(self, options: Options, ports: PortReservations, track: Track) -> Plan:
        """Plan a start of the existing chain. Raises InvalidInput if `options` contradict it."""
        held = load_genesis(self.genesis, track)
        self._check_chain(held, options)
        text, notes = None, list[str]()
        if options.genesis is not None:
            shards = None if options.shards is None else held.shard_count
            text, notes = continue_chain(self.genesis, held, options.genesis, shards, track)
        config = self._resume(options, ports)
        if options.joining.urls or options.joining.trusted:
            check_followable(held, options.joining.trusted or config.trusted)
        read_keys(self.path / KEY_FILE)  # the master would refuse wrong ones again and again
        before = load_config(self.config)
        is_same = (config.masters, config.slaves) == (before.masters, before.slaves)
        has_run = bool(self.chains) and bool(before.follow) >= bool(options.joining.urls)
        return Plan(config, held, text, None, notes, keeps_processes=is_same and has_run)

    def _check_nothing_is_unfinished(self) -> None:
        if self.unfinished_restore.exists():
            raise Unavailable(
                f"a restore into {self.path} has not finished; if it was killed, run it again"
            )
        if self.unfinished_rewind.exists():
            raise Unavailable(
                f"a rewind of {self.path} has not finished; `quarkparsec rewind` completes it"
            )

    def _check_chain(self, held: Genesis, options: Options) -> None:
        """Raise InvalidInput if the options ask for another chain than the one in the folder."""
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

    def _block_0(self) -> RootBlock | None:
        """Return block 0 of the root chain, or None if it can't be read; the master will report why."""
        for path in filter(is_database, self.chains):
            with (
                contextlib.suppress(QuarkparsecError),
                contextlib.closing(LevelDBStore(path)) as store,
            ):
                return RootStore(store).require(0)
        return None

    def _check_shards(self, held: Genesis, shards: int) -> None:
        """Raise InvalidInput unless the chain has, or once had, this number of `shards`."""
        count = self._shard_count(held)
        if not (is_shard_count(shards) and held.shard_count <= shards <= count):
            raise InvalidInput(
                f"the chain in {self.path} has {count} shards, not {shards}; start it without "
                f"--shards (quarkparsec reshard then doubles them), or choose another --data-dir"
            )

    def _shard_count(self, held: Genesis) -> int:
        """Return the current number of shards, from the slaves' topology files. Splits don't change the genesis
        file."""
        counts = [held.shard_count]
        for path in self.path.glob(f"*/{TOPOLOGY_FILE}"):
            with contextlib.suppress(Corrupt):  # the slave will ask the master again
                topology = load_topology(path)
                counts += [] if topology is None else [topology.shard_count]
        return max(counts)

    def _resume(self, options: Options, ports: PortReservations) -> ClusterConfig:
        """Return the stored configuration with the ports and replicas that `options` ask for. Raises InvalidInput."""
        held = load_config(self.config)
        if len({master.host for master in held.masters}) > 1:
            raise InvalidInput(
                f"{self.path} belongs to a cluster on several hosts; "
                f"start this machine's part with quarkparsec run-host"
            )
        if options.slaves not in (None, len(held.slaves)):
            raise InvalidInput(
                f"this cluster has {len(held.slaves)} slaves; start it without --slaves, "
                f"then add more with quarkparsec run-slave"
            )
        host = options.host or (held.gateways[0].host if held.gateways else LOOPBACK)
        rpc_ports = chosen_rpc_ports(options.rpc_ports, host, held, ports)
        replicas = options.replicas or held.replicas
        if replicas != held.replicas:
            if 1 not in (replicas, held.replicas):
                raise InvalidInput(
                    f"this cluster has {held.replicas} replicas; start it with --replicas 1 first"
                )
            used = [path.name.removeprefix(SLAVE_LOCK_PREFIX) for path in self.path.iterdir()]
            held = with_replicas(held, replicas, rpc_ports, ports, used)
        held = replace(held, min_epoch_ms=configured_min_epoch_ms(self.path, held.min_epoch_ms))
        return with_rpc_ports(held, rpc_ports, ports)


def _plan_first_start(options: Options, ports: PortReservations, track: Track) -> Plan:
    _check_has_source(options.joining)
    path = options.genesis or DEVNET
    if options.joining.urls:
        text, genesis = followed_chain(options.genesis, options.shards, options.joining, track)
    else:
        text, genesis = new_chain(path, options.shards, dev=options.dev, track=track)
    rpc_ports = chosen_rpc_ports(options.rpc_ports, options.host or LOOPBACK, None, ports)
    config = _sized_config(genesis, options, rpc_ports, ports)
    keys = {} if options.joining.urls else first_keys(genesis, path, options.password)
    return Plan(config, genesis, text, path, keys=keys)


def _sized_config(
    genesis: Genesis, options: Options, rpc_ports: RpcPorts, ports: PortReservations
) -> ClusterConfig:
    """Return the configuration of a new cluster, sized for its cores. A development chain is always one process."""
    replicas = options.replicas or 1
    cores = SMALL_MACHINE_CORES if options.dev else options.cores
    slaves, gateways = choose(cores, genesis.shard_count, replicas, options.slaves)
    config = new_config(genesis, replicas, slaves, rpc_ports, ports)
    return with_gateway_processes(config, gateways)


def _check_has_source(joining: Joining) -> None:
    if joining != Joining() and not joining.urls:
        raise InvalidInput(
            "--anchor, --trust and --sync need --follow when a new follower is created"
        )


def check_options(options: Options) -> None:
    """Raise InvalidInput if the options contradict each other."""
    for url in options.joining.urls:
        check_url(url)
    if options.dev and options.joining.urls:
        raise InvalidInput(
            "a development chain can be reverted, so it can't follow another; leave out --dev"
        )
    if options.dev and (options.replicas or 1) > 1:
        raise InvalidInput("a development chain has one replica; start it without --replicas")
    if options.dev and options.changes.get("gateways.processes", 1) > 1:
        raise InvalidInput("a development chain runs in one process; start it without --gateways")
    if options.changes.get("max_shards") and options.dev:
        raise InvalidInput("a development chain has no autopilot; leave out --max-shards or --dev")
    if parse_retention(options.changes.get("keep_blocks") or "all") is not None and options.dev:
        raise InvalidInput(
            "a development chain can be reverted to any block, so it keeps all; start it without --keep-blocks"
        )
    if options.rpc_port and options.rpc_port == options.admin_port:
        raise InvalidInput(
            f"the JSON-RPC port and the admin port are both {options.rpc_port}; choose another --admin-port"
        )
