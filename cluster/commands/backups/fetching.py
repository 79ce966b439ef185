"""Takes a consistent copy of all databases of a cluster, at the end of one root block.

A running cluster is read over the bus, and pauses for nothing:

1. Each shard's leader sends a snapshot, as it does for a move. A slave keeps few snapshots, so if it has many shards,
   they are copied in waves.
2. As soon as the last snapshot is taken, the root chain's head becomes the block of the backup. No snapshot is later.
3. The root chain is copied up to there, and each copy executes the blocks that it lacks
   (quarkparsec/replication/state_sync/consistent_cut.py).

A split before step 2, or a leader that fails or moves while it sends, raises Unavailable: the caller starts again.

A stopped cluster is read from its folders, but only if all its processes belong to this machine. One host of several
can't know whether the others have continued without it, and stale data must not look like a new backup. A
development chain is always read from its folders.
"""

import secrets
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from cluster.bus.identity import Identity
from cluster.commands.auditing.opening import opened
from cluster.commands.backups.bus_client import BusClient
from cluster.disk.data_lock import is_in_use
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.workspace import new_databases, put
from cluster.limits import BACKUP_SNAPSHOTS_MAX, FOLLOW_INTERVAL_MS
from cluster.local.directory.hosts import names_here
from quarkparsec.chain.block import ShardBlock
from quarkparsec.errors import Corrupt, Unavailable
from quarkparsec.limits import CATCH_UP_TIMEOUT_MS
from quarkparsec.maintenance.audit.auditor import Databases
from quarkparsec.maintenance.audit.catching_up import catch_up
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import MemoryStore, Store
from quarkparsec.replication.state_sync.consistent_cut import advance
from quarkparsec.replication.state_sync.snapshot import SnapshotClient
from quarkparsec.root.members.certificates import last_certificate
from quarkparsec.root.signers.role import without_urls
from quarkparsec.root.store import (
    LINKED_ROW,
    RootStore,
    copied_batch,
    copied_signatures,
    pruning_rows,
)
from quarkparsec.root.topology import Topology
from quarkparsec.state.stored import read_head, read_place
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.copies import BlocksAfter, ReadBlocksAfter, Rows
from quarkparsec.wire.moves import MoveId

_AFTER_ALL: Final = 2**62
"""No root blocks follow this epoch, so the master sends only its other rows."""


class Fetched(NamedTuple):
    """Copies of the root chain and of all shards, with every shard at the root chain's head."""

    root: Store
    shards: Mapping[ShardId, Store]


def fetched(identity: Identity, folder: Path, track: Track) -> AbstractContextManager[Fetched]:
    """Return a context that copies the cluster's databases, and deletes the copies on exit.

    The copies of a running cluster are made in `folder`.

    Raises Unavailable if another attempt may succeed, and Corrupt, Rejected, InvalidInput.
    """
    config = identity.config
    database_owners = {process.name for process in (*config.masters, *config.slaves)}
    is_stopped = not is_in_use(identity.folder) and database_owners <= names_here(config)
    if is_stopped or identity.genesis.development:
        return _from_folders(identity.folder)
    return _from_bus(identity, folder, track)


# --- a stopped cluster


@contextmanager
def _from_folders(data_dir: Path) -> Iterator[Fetched]:
    with opened(data_dir) as databases:
        shards = {
            shard_id: _complete_replica(databases, shard_id) for shard_id in databases.shards
        }
        yield Fetched(databases.master, shards)


def _complete_replica(databases: Databases, shard_id: ShardId) -> Store:
    """Return a replica of `shard_id` that is at the root chain's head, after catching it up. Raises Corrupt."""
    chain = RootStore(databases.master)
    head = chain.head().number
    for store in databases.shards[shard_id].values():
        errors: list[str] = []
        is_complete = catch_up(databases.genesis, chain, shard_id, store, errors.append)
        if is_complete and not errors and read_head(store).epoch <= head:
            return store
    raise Corrupt(
        f"no replica of shard {shard_id} ends at block {head}, as the root chain does; "
        "start the cluster, and back it up while it runs"
    )


# --- a running cluster


@contextmanager
def _from_bus(identity: Identity, folder: Path, track: Track) -> Iterator[Fetched]:
    """Copy a running cluster's databases into a temporary folder below `folder`, and bring them to one root block.

    The rows come over the bus, the connections between the cluster's own processes.
    """
    with (
        closing(BusClient(identity)) as client,
        TemporaryDirectory(dir=folder) as copies,
        new_databases(Path(copies), _fetch_topology(client).shard_count) as (root, shards),
    ):
        rows = _fetch_snapshots(client, shards, track)
        _fetch_root_chain(client, root, rows)
        for shard_id in map(ShardId, track("catching up", list(shards))):
            blocks = partial(_blocks_after, client, shard_id)
            advance(identity.genesis, RootStore(root), shard_id, shards[shard_id], blocks)
        yield Fetched(root, shards)


def _fetch_topology(client: BusClient) -> Topology:
    """Fetch the current topology from the leading master."""
    return RootStore(MemoryStore(client.root_chain_after(_AFTER_ALL).rows)).topology()


def _fetch_snapshots(
    client: BusClient, shards: Mapping[ShardId, LevelDBStore], track: Track
) -> Mapping[bytes, bytes]:
    """Download a snapshot into each of `shards`. Returns the master's rows from right after the last was taken."""
    copy_id = MoveId(0, secrets.randbits(32))  # no move has term 0
    waves = _waves(_fetch_topology(client), shards)
    rows: Mapping[bytes, bytes] = {}

    def fetch(topology: Topology, snapshots: list[SnapshotClient]) -> None:
        """Fetch one more piece of each snapshot, so that none is idle for long."""
        for snapshot in snapshots:
            if snapshot.request is not None:
                piece = client.request_leader(topology, snapshot.request, Rows)
                put(shards[snapshot.shard_id], snapshot.take(piece))

    for number in track("copying shards", range(len(waves))):
        topology = _fetch_topology(client)
        snapshots = [SnapshotClient(shard_id, copy_id) for shard_id in waves[number]]
        fetch(topology, snapshots)
        rows = client.root_chain_after(_AFTER_ALL).rows
        _check_shard_count(RootStore(MemoryStore(rows)).head().shard_count, len(shards))
        while any(snapshot.request for snapshot in snapshots):
            fetch(topology, snapshots)
    for store in shards.values():
        _check_shard_count(read_place(store).shard_count, len(shards))
    return rows


def _waves(topology: Topology, shard_ids: Iterable[ShardId]) -> list[list[ShardId]]:
    """Group `shard_ids` into waves, in each of which a slave serves at most `BACKUP_SNAPSHOTS_MAX` snapshots."""
    waves: dict[int, list[ShardId]] = defaultdict(list)
    taken: Counter[str] = Counter()
    for shard_id in shard_ids:
        slave = topology.holder(shard_id)
        waves[taken[slave] // BACKUP_SNAPSHOTS_MAX].append(shard_id)
        taken[slave] += 1
    return list(waves.values())


def _check_shard_count(found: int, expected: int) -> None:
    """Raise Unavailable if the shard count `found` isn't the `expected` one, which means a split."""
    if found != expected:
        raise Unavailable("the shards were split while they were being copied")


def _fetch_root_chain(client: BusClient, store: LevelDBStore, rows: Mapping[bytes, bytes]) -> None:
    """Copy the root blocks up to the head in `rows` into `store`, and then `rows`.

    Raises Corrupt if the blocks don't lead to that head.

    The master may prune meanwhile. So the copy starts at the first block that the master still keeps at the end.
    """
    head, chain = RootStore(MemoryStore(rows)).head(), RootStore(store)
    later: Mapping[bytes, bytes] = {}
    while not later:
        last = chain.head_number() if chain.is_begun() else -1
        part = client.root_chain_after(last)
        if not (part.blocks or part.rows):
            raise Corrupt(f"the master has no root block {last + 1}")
        put(store, copied_batch(part.blocks, last) | copied_signatures(part.signatures))
        later = part.rows
    if is_overtaken(rows, later):
        raise Unavailable(
            "blocks were pruned faster than the shards were copied; keep more of them"
        )
    if chain.hash_of(head.number) != head.hash:
        raise Corrupt(f"the master has another root block {head.number} than before")
    # URLs may hold credentials, and `kill -9` could leave this copy behind among the backups.
    rows = {key: without_urls(key, row) for key, row in rows.items()}
    put(store, {**rows, **pruning_rows(rows, later)})


def is_overtaken(first: Mapping[bytes, bytes], last: Mapping[bytes, bytes]) -> bool:
    """Return whether pruning has invalidated a copy, between the master's rows `first` and its rows `last`.

    That is so if it has removed the head in `first`, or what the certificates in `first` prove.
    """
    before, after = RootStore(MemoryStore(first)), RootStore(MemoryStore(last))
    certificate = last_certificate(MemoryStore(first))
    return (
        after.first_kept() > before.head_number()
        or (certificate is not None and before.oldest() <= certificate.number < after.oldest())
        or (LINKED_ROW in first and pruning_rows(first, last)[LINKED_ROW] is None)
    )


def _blocks_after(client: BusClient, shard_id: ShardId, epoch: Epoch) -> Iterator[ShardBlock]:
    """Yield the blocks of `shard_id` after `epoch`, from its current leader.

    Waits for blocks that the leader hasn't applied yet, and raises Unavailable after `CATCH_UP_TIMEOUT_MS` of
    waiting.
    """
    waited_ms = 0
    while waited_ms < CATCH_UP_TIMEOUT_MS:
        query = ReadBlocksAfter(shard_id, epoch)
        blocks = client.request_leader(_fetch_topology(client), query, BlocksAfter).blocks
        for block in map(ShardBlock.decode, blocks):
            epoch = block.header.number
            yield block
        if not blocks:
            time.sleep(FOLLOW_INTERVAL_MS / 1000)
            waited_ms += FOLLOW_INTERVAL_MS
    raise Unavailable(f"shard {shard_id} has not caught up with the root chain")
