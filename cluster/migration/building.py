"""Builds current databases from those of data format 2 in a separate folder, verifies them, and reports the result.

Each begins as a copy that shares its tables with the old one, so the old files never change. The state of every shard
is checked against its root before the migration block and after it, and so are all blocks and the supply.
"""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from cluster.disk.checkpoint import copy_database, is_database, still
from cluster.disk.durable import make_folder
from cluster.disk.leveldb import LevelDBStore
from cluster.disk.shard_folders import candidates, shard_folder
from cluster.disk.topology_file import TOPOLOGY_FILE, save_topology
from cluster.runtime.engine import start_engine
from quarkparsec.chain.genesis import Genesis, parse_genesis, with_first_block
from quarkparsec.chain.genesis.format_2 import old_gas_limit
from quarkparsec.errors import Corrupt, InvalidInput, Rejected
from quarkparsec.maintenance.audit.auditor import Auditor, Databases
from quarkparsec.maintenance.migration.databases import convert_root_chain, convert_shard
from quarkparsec.maintenance.migration.files import MASTER, OLD_MASTER
from quarkparsec.maintenance.migration.transition import JoinedContract, MigrationBlock
from quarkparsec.primitives.progress import Track
from quarkparsec.root.store import RootStore
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId

SCRATCH: Final = "scratch"


class Migrated(NamedTuple):
    """The result of a migration."""

    genesis: bytes
    """The new genesis file."""
    chain: Genesis
    old_gas_limit: int
    joined: list[JoinedContract]


def build(folder: Path, draft: Path, text: bytes, track: Track) -> Migrated:
    """Fill `draft` from the data directory `folder` and its genesis file. Raises QuarkparsecError, OSError."""
    start_engine()
    genesis, gas_limit = parse_genesis(text, track=track), old_gas_limit(text)
    with ExitStack() as held:
        copies = _OldDatabases(folder, draft, held, genesis)
        with _explaining_damage(folder / OLD_MASTER):
            master = copies.open(Path(OLD_MASTER), Path(MASTER))
            chain = convert_root_chain(master, genesis, gas_limit, track)
        topology = chain.topology()
        shards = {
            ShardId(shard_id): copies.shard(chain, topology, ShardId(shard_id))
            for shard_id in track("converting shards", range(topology.shard_count))
        }
        replicas = {shard_id: {"": store} for shard_id, store in shards.items()}
        databases = Databases(genesis, master, replicas, (), True, copies.empty_store)
        _verify(databases, track, is_whole=False)
        transition = MigrationBlock(genesis, master, shards)
        first = transition.run(track)
        text = with_first_block(text, genesis, chain.require(0), first)
        genesis = parse_genesis(text, genesis.alloc)
        _verify(databases._replace(genesis=genesis), track, is_whole=True)
    shutil.rmtree(draft / SCRATCH)
    for slave in set(topology.holders) | _idle_slaves_here(folder, topology):
        make_folder(draft / slave)
        save_topology(draft / slave / TOPOLOGY_FILE, topology)
    return Migrated(text, genesis, gas_limit, transition.joined)


def _idle_slaves_here(folder: Path, topology: Topology) -> set[str]:
    return {slave.name for slave in topology.slaves if (folder / slave.name).is_dir()}


class _OldDatabases:
    """Opens copies of the old databases, which stay locked, so that the old release can't start meanwhile."""

    def __init__(self, folder: Path, draft: Path, held: ExitStack, genesis: Genesis) -> None:
        self._folder: Final = folder
        self._draft: Final = draft
        self._held: Final = held
        self._genesis: Final = genesis
        self._locked: Final[set[Path]] = set()

    def open(self, old: Path, new: Path) -> LevelDBStore:
        database = self._folder / old
        if old not in self._locked and not self._held.enter_context(still(database)):
            raise Rejected(f"{database} is in use; stop the old cluster first")
        self._locked.add(old)
        make_folder((self._draft / new).parent)
        copy_database(database, self._draft / new)
        return self._held.enter_context(closing(LevelDBStore(self._draft / new, is_old=True)))

    def shard(self, chain: RootStore, topology: Topology, shard_id: ShardId) -> LevelDBStore:
        slave, name = topology.holder(shard_id), shard_folder(shard_id)
        paths = candidates(topology, shard_id, slave, self._folder)
        old = next((path for path in paths if is_database(self._folder / path)), None)
        if old is None:
            raise InvalidInput(
                f"{self._folder / slave / name} is missing, and the migration needs all shards; "
                f"if {slave} ran on another machine, copy its folder here"
            )
        with _explaining_damage(self._folder / old):
            store = self.open(old, Path(slave, name))
            convert_shard(store, self._genesis, chain, shard_id)
        return store

    def empty_store(self, shard_id: ShardId) -> LevelDBStore:
        path = self._draft / SCRATCH / shard_folder(shard_id)
        return self._held.enter_context(closing(LevelDBStore(path)))


@contextmanager
def _explaining_damage(database: Path) -> Iterator[None]:
    """Re-raise Corrupt with a message that names `database`, and says what to do."""
    try:
        yield
    except Corrupt as error:
        raise Corrupt(
            f"{database} is damaged, so it can't be migrated, and nothing was changed. "
            f"Restore it from a copy of the data directory. Its working copy showed: {error}"
        ) from error


def _verify(databases: Databases, track: Track, *, is_whole: bool) -> None:
    """Raise Corrupt unless the states at the head pass the audit, and with `is_whole` all blocks, too."""
    auditor = Auditor(databases, track)
    if is_whole:
        auditor.check_stored()
    else:
        auditor.check_last_state()
    if auditor.findings.count:
        raise Corrupt(
            f"the chain fails the audit {auditor.findings.first()}. "
            f"It wasn't migrated, and nothing was changed"
        )


def summary(result: Migrated, original: Path, report: Path) -> str:
    """Return the text that is printed after a migration. `original` is the old data's folder, and `report` the file
    with the details."""
    return "\n".join(
        [
            *_overview(result),
            *map(_headline, result.joined),
            f"The details are in {report}.",
            f"The old data is in {original}; delete it once you no longer want to go back.",
        ]
    )


def details(result: Migrated) -> str:
    """Return the report that lists every balance and every slot that was merged."""
    lines = list(_overview(result))
    for contract in result.joined:
        lines += ["", _headline(contract)]
        lines += [f"  key {key:#010x} owned {wei} wei" for key, wei in contract.balances.items()]
        for slot, words, word, rule in contract.slots:
            lines.append(f"  slot 0x{slot.hex()} is {word:#x} ({rule})")
            lines += [f"    key {key:#010x} had {old_word:#x}" for key, old_word in words.items()]
    return "\n".join([*lines, ""])


def _overview(result: Migrated) -> Iterator[str]:
    chain = result.chain
    yield (
        f"Migrated and verified. Blocks 0 to {chain.first_block - 1} are as they were; "
        f"today's rules begin with block {chain.first_block}."
    )
    yield "Contracts can now call those with other shard keys."
    if chain.gas_limit != result.old_gas_limit:
        yield (
            f"The gas limit of a shard's block is now {chain.gas_limit:,}, "
            f"the highest possible; it was {result.old_gas_limit:,}."
        )


def _headline(contract: JoinedContract) -> str:
    return (
        f"Joined the states of 0x{contract.recipient.hex()}: keys {len(contract.balances):,}, "
        f"wei {sum(contract.balances.values()):,}, slots used under several keys {len(contract.slots):,}."
    )
