"""Saved tries: copy-on-write versions of a busy shard's tries, from which earlier states are proved.

A proof of an earlier state undoes the changes since (`rewinding`), which is only quick for some hundred. So after
each *period* of so many changes, the tries are *saved*: from then on, a node is copied before it is first
overwritten. A proof begins at the next saved trie, and undoes at most one period. A shard that has changed little
saves nothing.

    SAVED_ROOT   epoch                                     → the state root that was saved after it
    GENERATION   generation, bucket, 0, hash prefix, epoch → a node that this epoch has overwritten, or a delta
    GENERATION   generation, bucket, 1, epoch              → several of those, by hash prefix, in MessagePack
    OLD_NODES    epoch, generation, 0 or 1                 → all hash prefixes of the epoch
    OLD_NODE     hash prefix, epoch                        → one node or delta, before revision 7 of the rules

The copies are half of all that a busy shard stores. In the order of their hashes alone, LevelDB would rewrite old
ones whenever it merges new ones. So they are grouped into *generations*, each named by its first epoch, and a search
goes through the generations in turn. Before revision 7, the name is empty.

A row costs more to write, merge and delete than its bytes do. So a large epoch packs its thousands of copies into
*buckets*, by the first bits of their hashes. Single copies sort among the buckets, or a search would have to pass
all of them once they have expired.

Most copies are branches of half a kilobyte, in which one child has changed. So three in four of those are *deltas*
(`trie.writing`), which lead back from the node that has taken their place. That node is copied in its turn when it is
overwritten, even within the period. So a chain of deltas ends at a whole copy, or at the current trie.

Nothing commits to these rows, and replicas may have different ones. A node is found by its hash, and a proof must
lead to its root. So a missing row can make a proof unavailable, but never wrong.
"""

from bisect import bisect
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import reduce
from heapq import merge
from typing import Final, NamedTuple

from msgspec import msgpack

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.state.history import changes_bytes
from quarkparsec.state.stored import StateHead
from quarkparsec.state.tables import (
    EPOCH_BYTES,
    GENERATION,
    OLD_NODE,
    OLD_NODES,
    SAVED_ROOT,
    decode_epoch,
    encode_epoch,
)
from quarkparsec.trie.forest import DELTA, NAME_BYTES
from quarkparsec.trie.nodes import NodeCache, Reference, hash_reference
from quarkparsec.trie.writing import TrieWriter, old_branch, successor_in
from quarkparsec.types import Epoch, Hash32

PERIOD_BYTES: Final = 2**13
"""The changed keys of one period: 400 accounts or 150 slots. A longer one copies fewer nodes near the roots. But a
proof searches for the nodes of all keys that it undoes, and shares the interpreter with a busy shard meanwhile."""

LARGE_EPOCH_BYTES: Final = 2**16
"""The changed keys from which an epoch's copies are packed: about 500 transfers, or five copies for a bucket."""

GENERATION_BYTES: Final = 2**25
"""The copies of one generation: some seconds of full load. A larger one takes more compactions, and a smaller one
makes proofs of old states slower."""

CALM_GENERATION_FACTOR: Final = 8
"""While epochs aren't large, a generation grows this much larger. Such a load leaves time for compactions, and its
proofs may have to undo changes, and so search for hundreds of nodes instead of a few."""

BUCKET_BITS: Final = 9
"""Part of the data format. A search reads one bucket of every epoch, so fewer buckets make proofs slower."""

_SINGLE, _PACKED = b"\0", b"\1"
_BUCKET_BYTES: Final = 2
_BUCKETS: Final = [number.to_bytes(_BUCKET_BYTES) for number in range(2**BUCKET_BITS)]

SENTINELS: Final = {GENERATION: b"", OLD_NODES: b""}
"""Rows that sort before all others of their tables, and are never deleted. Both tables expire from their beginning.
Without these, a seek beyond the end of the table before would pass millions of deleted rows."""


class CopiedNodes(NamedTuple):
    """The nodes that one epoch has copied."""

    epoch: Epoch
    generation: bytes
    layout: bytes
    """_SINGLE or _PACKED; empty without a generation."""
    names: bytes
    """The concatenated hash prefixes."""


class Saving(NamedTuple):
    """What one epoch adds to the saved tries."""

    batch: WriteBatch
    begins_period: bool
    size_bytes: int
    """The size of the list of keys that the epoch changed."""
    node_keys: set[bytes]
    """The keys of the nodes that the epoch writes or deletes, and that needn't be copied again in this period."""
    generation: bytes = b""
    generation_bytes: int = 0
    """The size of that generation after the epoch."""


class TrieSaver:
    """Decides which trie nodes are copied before an epoch overwrites them, so that earlier states can be proved.
    After a restart, some nodes are copied again."""

    def __init__(self, reader: Reader) -> None:
        self._reader: Final = reader
        self._touched: set[bytes] = set()
        """The keys of the nodes that are newer than the last saved trie, and that no delta needs."""
        self._generation_bytes = 0
        """The size of the present generation, as far as this process has written it."""
        self._read()

    def saving(
        self,
        root: Hash32,
        epoch: Epoch,
        size_bytes: int,
        tries: TrieWriter,
        *,
        has_generations: bool,
    ) -> Saving:
        """Return the copies of the old nodes that `tries` overwrites in `epoch`. `root` is the state root before the
        epoch, and `size_bytes` the size of its changed keys.

        An epoch that would exceed PERIOD_BYTES begins a new period, for which `root` is saved. So no proof has to
        undo that epoch, however large it is.
        """
        begins_period = self._size_bytes + size_bytes > PERIOD_BYTES
        if not (begins_period or self._has_saved):
            return Saving({}, False, size_bytes, set())
        old, suffix = tries.old, encode_epoch(epoch)
        copies: Iterable[tuple[bytes, bytes]] = zip(old.names, old.forms, strict=True)
        if not begins_period:
            pairs = zip(old.keys, copies, strict=True)
            copies = [copy for key, copy in pairs if key not in self._touched]
        forms = dict(copies)
        generation, filled_bytes = self._generation, self._generation_bytes
        fills_period, is_large = size_bytes >= PERIOD_BYTES, size_bytes >= LARGE_EPOCH_BYTES
        most_bytes = GENERATION_BYTES * (1 if is_large else CALM_GENERATION_FACTOR)
        if not generation or filled_bytes >= most_bytes:
            generation, filled_bytes = suffix if has_generations else b"", 0
        layout = b"" if not generation else _PACKED if is_large else _SINGLE
        batch = _copy_rows(generation, layout, forms, suffix)
        if forms or begins_period:
            batch[OLD_NODES + suffix + generation + layout] = b"".join(forms)
        if generation != self._generation:
            batch |= SENTINELS
        if begins_period:
            batch[SAVED_ROOT + encode_epoch(epoch - 1)] = root
        settled = set() if fills_period else tries.rows.keys() - old.needed_keys
        filled_bytes += sum(map(len, forms.values()))
        return Saving(batch, begins_period, size_bytes, settled, generation, filled_bytes)

    def commit(self, saving: Saving) -> None:
        """Advance the period, after the rows of `saving` have been written."""
        if saving.begins_period:
            self._has_saved, self._size_bytes, self._touched = True, 0, set()
        self._size_bytes += saving.size_bytes
        self._touched |= saving.node_keys
        self._generation, self._generation_bytes = saving.generation, saving.generation_bytes

    def rewound(self) -> None:
        """Reload the current period after the database was rewound. If no trie has been saved yet, the count of
        changes stays, which at worst saves one early."""
        self._touched = set()
        if self._has_saved:
            self._read()

    def _read(self) -> None:
        last = max((head.epoch for head in saved_roots(self._reader, Epoch(0))), default=None)
        self._has_saved = last is not None
        generations = () if last is None else _generations_from(self._reader, last + 1)
        self._generation = max(generations, default=b"")
        self._size_bytes = changes_bytes(self._reader, last or Epoch(0), None, PERIOD_BYTES)


class SavedNodes(NodeCache):
    """A cache that also finds the replaced nodes of the tries that were saved after `epoch`."""

    __slots__ = ("_first", "_generations", "_reader")

    def __init__(self, reader: Reader, nodes_max: int, epoch: Epoch) -> None:
        super().__init__(nodes_max)
        self._reader = reader
        self._first = epoch + 1
        self._generations = [*_generations_from(reader, self._first)]

    def find_replaced(self, reference: Reference) -> bytes | None:
        """Return the saved copy of the node with the hash `reference`, or None. Copies are found by a prefix of the
        hash, so each is verified."""
        for epoch, form in self._copies(reference[1 : 1 + NAME_BYTES], self._first):
            with suppress(InvalidInput, IndexError):  # a delta was applied to the wrong node
                node = self._whole(epoch, form)
                if hash_reference(keccak(node)) == reference:
                    return node
        return None

    def _whole(self, epoch: Epoch, form: bytes) -> bytes:
        """Reconstruct the node that `epoch` has saved as `form`, by following deltas. The result is wrong if a row
        is missing.
        """
        deltas = []
        while form[0] == DELTA:
            deltas.append(form)
            name, key = successor_in(form)
            form = self._reader.get(key) or b""
            # Look at the current trie first. A search for a node that has no copy passes all later generations.
            is_current = keccak(form).startswith(name)
            if is_current or (later := next(self._copies(name, epoch + 1), None)) is None:
                break
            epoch, form = later
        return reduce(old_branch, reversed(deltas), form)

    def _copies(self, name: bytes, first: int) -> Iterator[tuple[Epoch, bytes]]:
        """Yield the saved copies, each with its epoch, of the nodes whose hashes start with `name`, from epoch
        `first` on."""
        suffix = encode_epoch(first)
        for generation in self._generations[max(0, bisect(self._generations, suffix) - 1) :]:
            single = self._rows(_single_prefix(generation, name), suffix)
            if not generation:
                yield from single
                continue
            buckets = self._rows(_packed_prefix(generation, _bucket_of(name)), suffix)
            likely = ((epoch, msgpack.decode(row)) for epoch, row in buckets if name in row)
            yield from merge(single, ((at, forms[name]) for at, forms in likely if name in forms))

    def _rows(self, prefix: bytes, first: bytes) -> Iterator[tuple[Epoch, bytes]]:
        """Yield the epoch and the value of each row with `prefix`, from the encoded epoch `first` on."""
        for key, row in self._reader.scan(prefix + first, prefix_stop(prefix)):
            yield decode_epoch(key[-EPOCH_BYTES:]), row


def _copy_rows(
    generation: bytes, layout: bytes, forms: Mapping[bytes, bytes], epoch: bytes
) -> WriteBatch:
    """Return the rows of the nodes and deltas `forms`, by hash prefix, that the encoded `epoch` has copied."""
    if layout != _PACKED:
        return {_single_prefix(generation, name) + epoch: form for name, form in forms.items()}
    buckets = defaultdict[bytes, dict[bytes, bytes]](dict)
    for name, form in forms.items():
        buckets[_bucket_of(name)][name] = form
    return {
        _packed_prefix(generation, bucket) + epoch: msgpack.encode(own)
        for bucket, own in buckets.items()
    }


def _single_prefix(generation: bytes, name: bytes) -> bytes:
    if not generation:
        return OLD_NODE + name
    return b"".join((GENERATION, generation, _bucket_of(name), _SINGLE, name))


def _packed_prefix(generation: bytes, bucket: bytes) -> bytes:
    return GENERATION + generation + bucket + _PACKED


def _bucket_of(name: bytes) -> bytes:
    return _BUCKETS[(name[0] << 8 | name[1]) >> 8 * _BUCKET_BYTES - BUCKET_BITS]


def is_bucket_key(key: bytes) -> bool:
    """Return whether the row with `key` holds many copies."""
    layout_at = len(GENERATION) + EPOCH_BYTES + _BUCKET_BYTES
    return key.startswith(GENERATION) and key.startswith(_PACKED, layout_at)


def _generations_from(reader: Reader, first: int) -> Iterator[bytes]:
    """Yield, in order, the generations that have the copies of epoch `first` and all later ones."""
    if (copied := next(epochs_with_saved_nodes(reader, first), None)) is None:
        return
    generation = copied.generation
    while True:
        yield generation
        start = prefix_stop(GENERATION + generation) if generation else GENERATION + b"\0"
        if (row := next(iter(reader.scan(start, prefix_stop(GENERATION))), None)) is None:
            return
        generation = row[0][len(GENERATION) :][:EPOCH_BYTES]


def saved_roots(reader: Reader, first: Epoch) -> Iterator[StateHead]:
    """Yield the epoch and root of each saved trie from epoch `first` on, in order."""
    for key, root in reader.scan(SAVED_ROOT + encode_epoch(first), prefix_stop(SAVED_ROOT)):
        yield StateHead(decode_epoch(key[len(SAVED_ROOT) :]), Hash32(root))


def epochs_with_saved_nodes(reader: Reader, first: int) -> Iterator[CopiedNodes]:
    """Yield what each epoch from `first` on has copied, if anything."""
    for key, names in reader.scan(OLD_NODES + encode_epoch(first), prefix_stop(OLD_NODES)):
        epoch, rest = key[len(OLD_NODES) :][:EPOCH_BYTES], key[len(OLD_NODES) + EPOCH_BYTES :]
        yield CopiedNodes(decode_epoch(epoch), rest[:EPOCH_BYTES], rest[EPOCH_BYTES:], names)


def saved_trie_deletions(copied: CopiedNodes) -> WriteBatch:
    """Return the deletions of the nodes that an epoch has `copied`, and of the root that it has saved."""
    epoch, generation, layout, names = copied
    suffix = encode_epoch(epoch)
    if layout == _PACKED:
        nodes = [_packed_prefix(generation, bucket) + suffix for bucket in _BUCKETS]
    else:
        copies = (names[start : start + NAME_BYTES] for start in range(0, len(names), NAME_BYTES))
        nodes = [_single_prefix(generation, name) + suffix for name in copies]
    lists = OLD_NODES + suffix + generation + layout, SAVED_ROOT + encode_epoch(epoch - 1)
    return dict.fromkeys((*nodes, *lists))
