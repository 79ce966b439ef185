"""Copies the databases of one surviving host, for `backup --salvage`.

It contacts no other host, and changes nothing.

A standby master is a little behind the root log, and a power cut loses its last writes. So its copy first gets the
entries that this host's etcd member has. quarkparsec/maintenance/audit/salvaging.py does the rest.
"""

import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp

import click

from cluster.bus.identity import Identity
from cluster.configuration.hosts_etcd import is_of_new_cluster
from cluster.disk.checkpoint import copy_to_inspect, is_database, still
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import candidates
from cluster.etcd.alone import copy_alone
from cluster.etcd.member import HOST_FOLDER
from cluster.local.directory.etcd_member import has_data
from cluster.local.directory.layout import DataDirectory
from cluster.master.consensus.etcd_client import load_access
from cluster.master.consensus.etcd_log import EtcdLog
from quarkparsec.codec.plurals import counted
from quarkparsec.errors import Corrupt, QuarkparsecError, Rejected
from quarkparsec.maintenance.audit.salvaging import Salvaged, is_overtaken, salvage
from quarkparsec.primitives.store import Store
from quarkparsec.root.root_log import read_position
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.state.stored import read_place
from quarkparsec.types import ShardId


@contextmanager
def salvaged(identity: Identity, folder: Path) -> Iterator[tuple[Store, Salvaged]]:
    """Yield the root chain and the shards that this host can recover, as temporary copies in `folder`.

    Raises QuarkparsecError, OSError.
    """
    with TemporaryDirectory(dir=folder) as name, ExitStack() as exit_stack:
        copies = Path(name)
        root = _root_chain(identity, copies, exit_stack)
        is_readable = _apply_log(identity, root, copies)
        committed_head = RootStore(root).head_number()
        if is_readable:
            _apply_log(identity, root, copies, with_tail=True)
        replicas = _all_replicas(identity.folder, root, copies, exit_stack)
        uncertain_blocks = RootStore(root).head_number() - committed_head
        if uncertain_blocks and is_overtaken(root, replicas):
            root, uncertain_blocks = _root_chain(identity, copies, exit_stack), 0
            _apply_log(identity, root, copies)
            replicas = _all_replicas(identity.folder, root, copies, exit_stack)
        yield root, salvage(identity.genesis, root, replicas, uncertain_blocks)


def describe_possible_losses(found: Salvaged, leftovers: Path) -> Iterator[str]:
    """Yield lines that tell the operator what the salvaged backup `found` may lack.

    `leftovers` is the file with the transactions of later blocks.
    """
    last = found.head.number
    block_time = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(found.head.header.timestamp))
    if found.committed > last:
        yield f"Missing: the blocks after {last:,} up to {found.committed:,}, of which this host has only parts."
    if found.committed < last:
        yield (
            f"Block {last:,} was being committed when this host lost contact with the others. It is kept, because "
            "clients may have its receipts. If a follower has another block of that number, back up the follower."
        )
    yield (
        f"May be missing: whatever the other hosts have committed after block {last:,}, of {block_time}, with its "
        "receipts, and all pending transactions. A follower or another surviving host may have later blocks."
    )
    if found.later:
        yield f"{leftovers} has {counted(len(found.later), 'transaction')} of later blocks, to be sent again."


def _root_chain(identity: Identity, copies: Path, exit_stack: ExitStack) -> Store:
    """Open a copy of the longest root chain. Raises Rejected."""
    chains = [*_open_copies(DataDirectory(identity.folder).chains, copies, exit_stack)]
    if not chains:
        raise Rejected(f"{identity.folder} has no root chain; run this on a host with a master")
    return max(chains, key=lambda store: RootStore(store).head_number())


def _all_replicas(
    data_dir: Path, root: Store, copies: Path, exit_stack: ExitStack
) -> dict[ShardId, list[Store]]:
    """Open copies of every shard's replicas. Raises Rejected if a shard has none here."""
    topology = RootStore(root).topology()
    replicas = {
        shard_id: _replicas(data_dir, topology, shard_id, copies, exit_stack)
        for shard_id in map(ShardId, range(topology.shard_count))
    }
    if lacking := [
        _describe_holders(topology, shard_id) for shard_id, here in replicas.items() if not here
    ]:
        raise Rejected(
            f"a backup needs every shard, and this host lacks {'; '.join(lacking)}. Copy the folder of such a "
            f"slave into {data_dir}, and run this again. If all are lost, use an earlier backup or a follower"
        )
    return replicas


def _open_copies(paths: list[Path], copies: Path, exit_stack: ExitStack) -> Iterator[Store]:
    """Yield open copies of the intact databases among `paths`, and warn about the damaged ones."""
    for path in filter(is_database, paths):
        copy = Path(mkdtemp(dir=copies)) / path.name
        try:
            with still(path) as is_locked:
                copy_to_inspect(path, copy, is_locked=is_locked)
            yield exit_stack.enter_context(closing(LevelDBStore(copy)))
        except Corrupt as error:
            click.echo(f"Warning: {path} is left out: {error}", err=True)


def _replicas(
    data_dir: Path, topology: Topology, shard_id: ShardId, copies: Path, exit_stack: ExitStack
) -> list[Store]:
    """Open copies of the databases with `shard_id`: each slave's own, or its parent's from before a split."""
    paths = []
    for slave in topology.slaves:
        possible = (
            data_dir / relative
            for relative in candidates(topology, shard_id, slave.name, data_dir)
        )
        paths += [*filter(is_database, possible)][:1]
    places = [(store, read_place(store)) for store in _open_copies(paths, copies, exit_stack)]
    return [store for store, place in places if shard_id % place.shard_count == place.shard_id]


def _describe_holders(topology: Topology, shard_id: ShardId) -> str:
    """Describe which slaves and hosts hold `shard_id`."""
    slaves = (
        slave for slave in topology.slaves if slave.name in topology.groups[shard_id].replicas
    )
    return f"shard {shard_id} ({', '.join(f'{slave.name} on {slave.host}' for slave in slaves)})"


def _apply_log(identity: Identity, root: Store, copies: Path, *, with_tail: bool = False) -> bool:
    """Apply the root log from this host's etcd member to the root chain `root`.

    Returns whether the member could be read. `with_tail` includes the entries that the member doesn't know to be
    committed.
    """
    config, member = identity.config.etcd, identity.folder / HOST_FOLDER
    if config is None or not is_of_new_cluster(config) or not has_data(member):
        return False
    try:
        access = load_access(identity.folder, config)
        with (
            TemporaryDirectory(dir=copies) as folder,
            copy_alone(member, access, Path(folder), with_tail=with_tail) as etcd,
        ):
            log = EtcdLog(etcd, identity.genesis.hash)
            position = read_position(root)
            while position is not None and (entries := [*log.batches_after(position)]):
                for _, batch in entries:
                    root.write(batch, sync=False)
                position = entries[-1][0]
    except (QuarkparsecError, OSError) as error:
        click.echo(
            f"Warning: {member} may have later blocks, but can't be read: {error}", err=True
        )
        return False
    return True
