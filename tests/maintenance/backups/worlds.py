"""A repository in memory, a cluster that is a list of blocks, and a restore without a disk."""

import hashlib
import itertools

from quarkparsec.chain.signed import BlockSignature, SignedBlock, is_succession
from quarkparsec.errors import Corrupt, PrunedHistory, Unavailable
from quarkparsec.maintenance.backups import layout
from quarkparsec.maintenance.backups.block_import import BlockImport
from quarkparsec.maintenance.backups.block_writer import BlockWriter
from quarkparsec.maintenance.backups.housekeeping import INSPECTION_S, Housekeeper, Schedule
from quarkparsec.maintenance.backups.layout import BlockId, Manifest
from quarkparsec.maintenance.backups.ownership import NotedBlocks, Owner
from quarkparsec.maintenance.backups.repository import Repository
from quarkparsec.maintenance.backups.restore_plan import RestorePlan, RestoreTarget
from quarkparsec.maintenance.backups.roll_forward import (
    RestoreOverrides,
    RollForward,
    check_reaches_certified,
)
from quarkparsec.maintenance.backups.timelines import KeptBlocks
from quarkparsec.maintenance.backups.verification import NoKey, Rehearsal, Verification
from quarkparsec.network.block_range import BlockRange
from quarkparsec.primitives.progress import untracked
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import genesis_root_block
from tests.simulation.clusters.node import address_of, key_of
from tests.simulation.harness import first_disks
from tests.simulation.theft.blocks import RETIRED, forge_of


class MemoryFiles:
    """Implements `Files`. `before` and `after` are called around each operation, and may raise."""

    can_be_unmounted = True

    def __init__(self):
        self.contents = {}
        self.reads = []
        self.listed = []
        self.before = self.after = lambda: None

    def __str__(self):
        return "memory"

    def read(self, path, bytes_max):
        self.before()
        self.reads.append(path)
        if len(self.contents.get(path, b"")) > bytes_max:
            raise Corrupt(f"{path} is too large")
        return self.contents.get(path)

    def download(self, path, start=0):
        if (contents := self.read(path, 2**62)) is None:
            raise Corrupt(f"{path} is missing")
        yield contents[start:]

    def write(self, path, contents):
        self.before()
        self.contents[path] = contents
        self.after()

    def create(self, path, contents):
        self.before()
        self.contents.setdefault(path, contents)
        self.after()

    def list(self, folder):
        self.before()
        self.listed.append(folder)
        inside = {
            path.removeprefix(f"{folder}/").partition("/"): len(contents)
            for path, contents in self.contents.items()
            if path.startswith(f"{folder}/")
        }
        return {name: 0 if slash else size for (name, slash, _), size in inside.items()}

    def delete(self, folder, names):
        for name in names:
            self.before()
            self.contents.pop(f"{folder}/{name}", None)

    def of_timeline(self, timeline, kind=""):
        prefix = f"{layout.timeline_folder(timeline)}/{kind}"
        return {
            path: stored
            for path, stored in sorted(self.contents.items())
            if path.startswith(prefix)
        }


def failing(chance, rate):
    """A hook for `MemoryFiles`."""

    def fail():
        if chance.random() < rate:
            raise Unavailable("the repository is away")

    return fail


class MemoryNote:
    """Implements `BlockNote`."""

    def __init__(self):
        self.noted = NotedBlocks()

    def read(self):
        return self.noted

    def write(self, noted):
        self.noted = noted


class Keys:
    """Implements `Encryption`. A file begins with a line that names the keys that read it."""

    def __init__(self, *texts):
        self.texts = texts

    def encrypt(self, plain):
        # Like age, it never gives the same bytes twice.
        return f"{next(_NONCES):09} {' '.join(self.texts)}\n".encode() + plain[::-1]

    def decrypt(self, stored):
        named, _, contents = stored.partition(b"\n")
        if not set(self.texts) & set(named.decode().split()):
            raise NoKey("no key decrypts it")
        return contents[::-1]


_NONCES = itertools.count()


class ListedChain:
    """Implements `BlockSource`. It has the first `head` blocks of a list, and ends a range after `range_blocks`."""

    def __init__(self, genesis, blocks=(), mark="first", signers=(RETIRED,)):
        self.genesis, self.mark = genesis, mark
        self.blocks = [SignedBlock(genesis_root_block(genesis), ()), *blocks]
        self.head, self.oldest, self.range_blocks, self.follows = 0, 0, 3, False
        self.keys = {address_of(name): key_of(name) for name in signers}
        self.certificates, self.exempt, self.note = [], (), MemoryNote()

    def kept(self):
        return KeptBlocks(self.oldest, self.head, self.follows, self.exempt)

    def block(self, number):
        if number < self.oldest:
            raise PrunedHistory(f"block {number} is pruned")
        assert number <= self.head
        return self.blocks[number].root

    def block_range(self, first, count, *, is_signed):
        self.block(first - 1)
        blocks = []
        for given in self.blocks[
            first : min(self.head + 1, first + min(count, self.range_blocks))
        ]:
            blocks.append(given._replace(signature=None))
            if is_succession(given.root):
                break
        if is_signed:
            if (key := self.keys.get(blocks[-1].root.producer)) is None:
                return None
            signature = BlockSignature.make(self.genesis, blocks[-1].root, key)
            blocks[-1] = blocks[-1]._replace(signature=signature)
        return BlockRange.of(blocks, len(blocks))

    def certificate(self, block):
        later = [found for found in self.certificates if found.number >= block]
        return (later[0] if block else later[-1]) if later else None

    def grow(self, count=1, after_s=1):
        """Add empty blocks. Another `after_s` gives another history."""
        for _ in range(count):
            self.add(_child(bool(self.genesis.members), self.blocks[self.head].root, after_s))

    def add(self, root):
        self.blocks[self.head + 1 :] = [SignedBlock(root, ())]
        self.head += 1

    def copy(self, head, mark):
        """A cluster that has this one's blocks up to `head`."""
        other = ListedChain(self.genesis, self.blocks[1 : head + 1], mark)
        other.head = head
        return other

    def rewound(self, head, mark):
        """A `copy` whose operator has given up the later blocks, by a rewind or a restore."""
        other, later = self.copy(head, mark), self.blocks[head + 1 : self.head + 1]
        other.note.write(self.note.read().giving_up(BlockId.of(given.root) for given in later))
        return other

    def writer(self, files, encryption=None, marks=None, **options):
        owner = Owner(self.genesis, marks or (lambda: [self.mark]), self.note, **options)
        return BlockWriter(owner, Repository(files), self, encryption)


_CHILDREN = {}


def _child(has_members, parent, after_s):
    key = parent.hash, after_s
    if key not in _CHILDREN:
        _CHILDREN[key] = forge_of(not has_members).child(parent, after_s=after_s)
    return _CHILDREN[key]


def empty_chain(*, has_members=False):
    """A chain with a producer, which grows by empty blocks."""
    return ListedChain(forge_of(not has_members).genesis)


def store_all(writer, now_s=0):
    """Run rounds until the writer has nothing left to do. Returns the last `StoredEnd`."""
    end = writer.store_next(now_s)
    while (later := writer.store_next(now_s)).head != end.head or later.is_behind:
        end = later
    return later


def add_full(files, timeline, chain, made_s=0, recipients=()):
    """Store what stands for a full backup of the chain's head."""
    manifest = upload_full(files, timeline, chain, made_s, recipients)
    return Repository(files).write_manifest(timeline, manifest)


def upload_full(files, timeline, chain, made_s, recipients=(), size_bytes=1):
    """Store the file of `add_full`, and return its manifest, which isn't stored."""
    root = chain.block(chain.head)
    block, time_s = BlockId.of(root), root.header.timestamp
    contents = root.hash.ljust(size_bytes, b"?")
    checksum = hashlib.sha256(contents).hexdigest()
    manifest = Manifest(block, time_s, made_s, len(contents), checksum, tuple(recipients))
    _RECIPIENTS[manifest.file_name] = recipients
    _HISTORIES[manifest.stem] = chain.blocks[1 : chain.head + 1]
    files.write(f"{layout.full_folder(timeline)}/{manifest.file_name}", contents)
    return manifest


_HISTORIES = {}
"""The blocks up to each full backup's."""
_RECIPIENTS = {}
"""The keys that read each full backup."""


class SteppedMaker:
    """Implements `FullBackupMaker`. A full backup takes two steps: one stores its file, and one its manifest."""

    def __init__(self, files, chain, recipients=(), size_bytes=1):
        self.files, self.chain, self.recipients, self.size_bytes = (
            files,
            chain,
            recipients,
            size_bytes,
        )
        self.now_s, self.started, self.timeline, self.manifest = 0, 0, None, None

    def start(self, timeline):
        self.started, self.timeline, self.manifest = self.started + 1, timeline, None

    def is_stored(self):
        if self.manifest is not None:
            Repository(self.files).write_manifest(self.timeline, self.manifest)
            return True
        self.manifest = upload_full(
            self.files, self.timeline, self.chain, self.now_s, self.recipients, self.size_bytes
        )
        return False

    def cancel(self):
        self.timeline = None


class Running:
    """The backup of a running cluster: a writer and its housekeeper."""

    def __init__(self, files, chain, keys=None, every_s=10**6, keep=3, full_bytes=1, **options):
        self.writer = chain.writer(files, keys, **options)
        self.maker = SteppedMaker(files, chain, keys.texts if keys else (), full_bytes)
        self.housekeeper = Housekeeper(self.writer, self.maker, Schedule(every_s, keep))
        self.now_s = 0

    def round(self, now_s=None):
        """Store blocks and keep house, by default 3 s after the last round. Returns the status, or raises why the
        writer has failed."""
        self.now_s = self.maker.now_s = self.now_s + 3 if now_s is None else now_s
        try:
            self.writer.store_next(self.now_s)
        finally:
            self.housekeeper.step(self.now_s, self.now_s)
        return self.housekeeper.report()[0]

    def settle(self):
        """Run rounds for as long as it takes to notice and mend any loss. Returns the status."""
        for _ in range(INSPECTION_S // 3 + 5):
            status = self.round()
        return status


def backed_up(chain, *counts):
    """A repository with a full backup of the chain's head, and a file for each of these numbers of later blocks."""
    files = MemoryFiles()
    writer = chain.writer(files)
    add_full(files, writer.store_next(0).timeline, chain)
    for count in counts:
        if chain.head + count < len(chain.blocks):
            chain.head += count
        else:
            chain.grow(count)
        store_all(writer)
    return files, writer


def new_import(genesis):
    """The databases of block 0. `shards` also has those that are split off later."""
    root, stores = first_disks(genesis)
    shards = dict(enumerate(stores))
    databases = BlockImport(
        genesis, root, shards, lambda shard_id: shards.setdefault(shard_id, MemoryStore())
    )
    databases.shards = shards
    return databases


def restore(files, chain, *, unsigned=False, before_certified=False, keys=None, **target):
    """The restored databases, with the restore's `notes`."""
    plan = RestorePlan(Repository(files), RestoreTarget(**target))
    allowed = RestoreOverrides(unsigned, before_certified)
    plan.check_is_complete()
    check_reaches_certified(plan, allowed)
    return run_plan(plan, chain.genesis, allowed, keys or Keys())


def run_plan(plan, genesis, allowed, keys):
    files, full = plan.repository.files, plan.full
    if (recipients := _RECIPIENTS[full.file_name]) and not set(recipients) & set(keys.texts):
        raise NoKey("no key decrypts the full backup")
    if (
        not hashlib.sha256(files.read(plan.full_path, 2**62) or b"")
        .hexdigest()
        .startswith(full.sha256)
    ):
        raise Corrupt(f"{plan.full_path} is damaged")
    databases = new_import(genesis)
    for given in _HISTORIES[full.stem]:
        databases.add(given._replace(signature=None))

    def fetch(file, bytes_max):
        return files.read(file.path, bytes_max)

    databases.notes = RollForward(plan, databases, fetch, keys.decrypt, allowed).run(untracked)
    return databases


def verify(files, chain, timeline=None, keys=None, meanwhile=lambda: None, **options):
    """A `Verification` that has run. It calls `meanwhile` before each rehearsal, and instead of sleeping."""

    def rehearse(plan, allowed, *, is_current):
        meanwhile()
        databases = run_plan(plan, chain.genesis, allowed, keys or Keys())
        return Rehearsal(f"block {databases.head.number}", databases.notes)

    verification = Verification(Repository(files), rehearse, lambda _: meanwhile())
    verification.run(timeline, **options)
    return verification
