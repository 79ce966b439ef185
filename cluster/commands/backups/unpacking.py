"""Unpacks a backup into databases, and accepts them only if they pass the audit.

`backup`, `backup --verify` and `restore` all use this code. So a backup that is called verified has been restored
once.
"""

from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from msgspec.structs import replace

from cluster.commands.backups.backup_file import BackupReader, Description, open_backup
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import check_backup_reserve, new_databases, put
from cluster.runtime.engine import start_engine
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Alloc, Genesis, parse_accounts, parse_genesis
from quarkparsec.chain.rules import data_format_of
from quarkparsec.development.amendments import read_amendments
from quarkparsec.development.record import read_record
from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.maintenance.audit.backup_proof import prove_backup
from quarkparsec.maintenance.backups.block_import import BlockImport
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import Store
from quarkparsec.replication.state_sync.consistent_cut import detach
from quarkparsec.root.store import RootStore, portable_batch
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.versions import FIRST_MARK, FORMAT_ROW

UNFINISHED_PREFIX: Final = "unfinished-backup-"
"""How the name of a temporary folder begins, in which a backup is made or verified."""


def describe(genesis: Genesis, head: RootBlock, cluster: str) -> Description:
    """Build the description of a backup that ends with `head`, and comes from the cluster with the mark `cluster`."""
    block_hash = f"0x{head.hash.hex()}"
    data_format = data_format_of(head.rules)
    return Description(
        genesis.chain_id, head.number, block_hash, head.shard_count, cluster, data_format
    )


def genesis_of(backup: BackupReader, track: Track, *, checks_summary: bool = False) -> Genesis:
    """Parse the genesis in `backup`. Raises Corrupt.

    A large genesis file is slow to parse. So its summary is trusted, unless it names members or `checks_summary` is
    set.
    """
    try:
        if (summary := backup.summary) is None:
            return parse_genesis(backup.genesis, track=track)
        alloc = Alloc(summary.alloc, lambda: parse_accounts(backup.genesis, track), track)
        genesis = parse_genesis(summary.fields, alloc)
        if checks_summary or genesis.members:
            whole = parse_genesis(backup.genesis, track=track)
            if (replace(whole, alloc=alloc), whole.alloc.summary) != (genesis, summary.alloc):
                raise InvalidInput("its summary doesn't match it")
        return genesis
    except InvalidInput as error:
        raise Corrupt(f"the genesis file in the backup is invalid: {error}") from error


def unpack(
    backup: BackupReader,
    genesis: Genesis,
    folder: Path,
    track: Track,
    *,
    trusts_creator: bool,
    anchor: Hash32 | None = None,
    roll_forward: Callable[[BlockImport], list[str]] | None = None,
) -> list[str]:
    """Create all databases of `backup` in `folder`, and verify them. Raises Corrupt, DiskFull, Rejected.

    Returns notes on whose signatures prove the data. With `trusts_creator`, no block is executed again.
    `roll_forward` may import later blocks before the proof, and returns its own notes.
    """
    description = backup.description
    with new_databases(folder, description.shards) as (root, shards), ExitStack() as exit_stack:

        def empty_store(shard_id: ShardId) -> Store:
            check_backup_reserve(folder)
            path = Path(exit_stack.enter_context(TemporaryDirectory(prefix="replay-", dir=folder)))
            return exit_stack.enter_context(
                closing(
                    LevelDBStore(path / shard_folder(shard_id), MemoryShare(description.shards))
                )
            )

        def new_shard(shard_id: ShardId) -> Store:
            check_backup_reserve(folder)
            store = LevelDBStore(folder / shard_folder(shard_id), MemoryShare(2 * len(shards)))
            shards[shard_id] = exit_stack.enter_context(closing(store))
            return store

        def new_auditor() -> Auditor:
            replicas = {shard_id: {"": store} for shard_id, store in shards.items()}
            return Auditor(Databases(genesis, root, replicas, (), True, empty_store), track)

        _fill_all(backup, genesis, root, shards, track)
        start_engine()
        auditor, notes = new_auditor(), []
        auditor.check_stored(builds_genesis=backup.summary is None)
        _check_findings(auditor)
        if roll_forward is not None:
            notes = roll_forward(BlockImport(genesis, root, shards, new_shard))
            auditor = new_auditor()
        if trusts_creator:
            return notes + _warnings(genesis, root, auditor)
        lines = prove_backup(genesis, root, anchor, auditor.replay_after)
        _check_findings(auditor)
        return notes + lines


def _fill_all(
    backup: BackupReader,
    genesis: Genesis,
    root: LevelDBStore,
    shards: Mapping[ShardId, LevelDBStore],
    track: Track,
) -> None:
    """Write the rows of `backup` into `root` and `shards`. Raises Corrupt if they contradict its description."""
    description = backup.description
    put(root, {FORMAT_ROW: FIRST_MARK})
    for rows in backup.next_database():
        put(root, portable_batch(root, rows))
    chain = RootStore(root)
    if describe(genesis, chain.head(), description.cluster) != description:
        raise Corrupt("the backup doesn't hold the chain that its description names")
    read_record(root)  # a master wouldn't start with malformed ones
    read_amendments(root, description.block)
    for shard_id in track("unpacking shards", list(shards)):
        _fill(backup, shards[ShardId(shard_id)], chain)
    backup.check_at_end()


def _warnings(genesis: Genesis, root: Store, auditor: Auditor) -> list[str]:
    """Return a warning if somebody who doesn't trust the backup's creator would refuse to restore it."""
    try:
        prove_backup(genesis, root, None, auditor.can_replay_after)
    except Rejected as refusal:
        return [f"Warning: {refusal}"]
    return []


def _check_findings(auditor: Auditor) -> None:
    if auditor.findings.count:
        raise Corrupt(f"the backup fails the audit {auditor.findings.first()}")


def unpack_shard(
    path: Path, shard_id: ShardId, chain: RootStore, folder: Path, track: Track
) -> None:
    """Unpack `shard_id` from the backup `path` into `folder`, or its ancestor if it was split off since.

    The caller must verify the database.

    Raises Corrupt, DiskFull, or Rejected if the backup is not of `chain`.
    """
    with open_backup(path) as backup, closing(LevelDBStore(folder)) as store:
        description = backup.description
        if description.block < chain.oldest():
            raise Rejected(
                f"{path} ends with block {description.block}, but the blocks before {chain.first_kept()} are pruned; "
                "use a later backup"
            )
        root = chain.block(Epoch(description.block))
        if root is None or f"0x{root.hash.hex()}" != description.block_hash:
            raise Rejected(
                f"{path} ends with a block {description.block} that this chain doesn't have"
            )
        backup.skip_databases(1 + shard_id % description.shards)
        for _ in track("unpacking shards", [shard_id]):
            _fill(backup, store, chain)


def _fill(backup: BackupReader, store: LevelDBStore, chain: RootStore) -> None:
    """Write the next database of `backup` into the shard's `store`."""
    for rows in backup.next_database():
        put(store, dict(rows))
    detach(store, chain, Epoch(backup.description.block))
