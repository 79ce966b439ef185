"""The kernel for tries gives the roots of the package `trie`, and the rows of the plain update."""

import random

import pytest
from trie import HexaryTrie

from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt
from quarkparsec.trie import forest, writing
from quarkparsec.trie.forest import DELTA, NAME_BYTES, Forest
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.trie.trie import Trie
from quarkparsec.trie.writing import TrieChanges, TrieWriter, old_branch, successor_in
from tests.kernels.modes import as_python, in_both_modes
from tests.plants import Symptom, expect
from tests.serializability.violation import blame

WRONG = Symptom("the kernel's trie differs")
PREFIXES = b"t", b"u" + bytes(20), b"\xff" * 60
NUMBERS = [number.to_bytes(4) for number in range(40_000)]
CLOSE = [key for key in NUMBERS if keccak(key)[0] == 0x5A and keccak(key)[1] & 0xD0 == 0]
"""Keys whose hashes begin alike, so that there are extensions above and between them."""


class Tries:
    """Some tries in one store, beside their oracles."""

    def __init__(self, cache_nodes=1_000):
        self.rows, self.cache = {}, NodeCache(cache_nodes)
        self.oracles = {prefix: HexaryTrie({}) for prefix in PREFIXES}
        self.values, self.reads = {}, []

    def read(self, key):
        self.reads.append(self.rows.get(key))
        return self.rows.get(key)

    def update(self, changes, are_words=False, tell=None):
        """`tell`: turns a key's old value into what the writer is told. By default, it is told nothing."""
        writer, before = TrieWriter(self.read, self.cache), dict(self.rows)
        tries = [TrieChanges(at, self.oracles[at].root_hash, changes[at]) for at in changes]
        for index, trie in enumerate(tries):
            old = [self.values.get((trie.prefix, key)) for key in trie.values]
            tries[index] = trie._replace(old_values=[*map(tell, old)] if tell else ())
            self.values |= {(trie.prefix, key): value for key, value in trie.values.items()}
        roots, expected = writer.update(tries, are_words=are_words), dict(before)
        for prefix, root, values, _ in tries:
            leaves = {
                keccak(key): rlp.encode_bytes(value) if value and are_words else value
                for key, value in values.items()
            }
            for key, leaf in leaves.items():
                self.oracles[prefix][key] = leaf or b""
            plain = Trie(lambda path, at=prefix: before.get(at + path), root, NodeCache())
            expected |= {prefix + path: node for path, node in plain.update(leaves)[1].items()}
        self.rows = {key: node for key, node in (before | writer.rows).items() if node}
        if roots != [self.oracles[prefix].root_hash for prefix in changes]:
            blame("the kernel's trie differs in its root")
        if self.rows != {key: node for key, node in expected.items() if node}:
            blame("the kernel's trie differs in its rows")
        self._check_old(writer.old, before)
        return writer

    def _check_old(self, old, before):
        found = {}
        for key, name, form in zip(old.keys, old.names, old.forms, strict=True):
            found[key] = old_branch(self.rows[key], form) if form[0] == DELTA else form
            assert (found[key], name) == (before[key], keccak(before[key])[:NAME_BYTES])
            if form[0] == DELTA:
                assert successor_in(form) == (keccak(self.rows[key])[:NAME_BYTES], key)
                assert key in old.needed_keys
        assert found.keys() >= {key for key, node in before.items() if self.rows.get(key) != node}


def random_changes(dice, keys, deleted_share):
    sizes = dice.choice(((1, 1, 2), (1, 31, 32, 33, 56, 120)))
    return {
        key: None if dice.random() < deleted_share else dice.randbytes(dice.choice(sizes))
        for key in dice.sample(keys, dice.randint(0, len(keys)))
    }


def truthfully(old):
    return old


def play(seed):
    dice = random.Random(seed)
    tries, are_words = Tries(dice.choice((0, 1_000))), dice.random() < 0.5
    keys = dice.sample(CLOSE, dice.choice((2, 3, 12))) + NUMBERS[: dice.choice((0, 0, 1, 30))]
    for _ in range(8):
        share, prefixes = dice.choice((0, 0.5, 0.9, 1)), dice.sample(PREFIXES, dice.randint(1, 3))
        tell = dice.choice((None, truthfully, lambda old: dice.choice((old, old, None, b"\1"))))
        tries.update({at: random_changes(dice, keys, share) for at in prefixes}, are_words, tell)


@in_both_modes
@pytest.mark.parametrize("first", range(0, 40, 10))
def test_random_updates_agree_with_both_oracles(mode, first):
    with mode(Forest):
        for seed in range(first, first + 10):
            play(seed)


@in_both_modes
@pytest.mark.parametrize("are_words", [False, True])
def test_with_old_values_a_cache_of_only_branches_saves_all_reads(mode, are_words):
    tries, keys = Tries(), NUMBERS[:200]
    with mode(Forest):
        for value in (b"\1", b"\x80" * 32, b"\2"):
            tries.update({b"t": dict.fromkeys(keys, value)}, are_words, truthfully)
        assert not tries.reads
        assert len(tries.cache) == len(tries.rows) - len(keys)
        tries.update({b"t": dict.fromkeys(keys, b"\3")}, are_words)
        assert len(tries.reads) == len(keys)


def test_inline_nodes_are_opened_merged_and_written(monkeypatch):
    """No two hashes are known that are close enough for them, so keys stand for their own hashes here."""

    def copy(digest, key):
        digest[:] = key if len(key) == 32 and key[:8] == b"unhashed" else real(bytes(key))

    real, keys = (
        keccak,
        [b"unhashed" + bytes(22) + bytes((a, b)) for a in (0, 1) for b in (0, 1, 16)],
    )
    monkeypatch.setattr(forest, "hash_into", copy)
    monkeypatch.setitem(globals(), "keccak", lambda key: key if key in keys else real(key))
    with as_python(Forest):
        tries, dice = Tries(), random.Random(0)
        for _ in range(150):
            tries.update({b"t": random_changes(dice, keys, 0.4)})
    assert tries.oracles[b"t"].root_hash != EMPTY_TRIE_ROOT


@pytest.mark.parametrize(
    ("name", "plant"),
    [("_prune", lambda *_: True), ("_finish", None)],
    ids=["a deleted leaf stays", "a deleted row stays"],
)
def test_random_updates_find_a_mistake_in_the_kernel(name, plant, monkeypatch):
    real = getattr(Forest, name)

    def keeping_rows(self):
        for index in range(self._node_count):
            self._nodes[index].is_written = True
        real(self)

    with as_python(Forest):
        monkeypatch.setattr(Forest, name, plant or keeping_rows)
        expect(WRONG, play, range(50))


@pytest.mark.parametrize("limit", ["changes", "memory"])
def test_more_than_one_batch_holds_is_done_in_pieces(limit, monkeypatch):
    real = TrieWriter._run

    def run(self, tries, **rest):
        if sum(len(trie.values) for trie in tries) > 7:
            raise BufferError
        return real(self, tries, **rest)

    if limit == "changes":
        monkeypatch.setattr(writing, "CHANGES_MAX", 7)
    else:
        monkeypatch.setattr(TrieWriter, "_run", run)
    for seed in range(15):
        play(seed)


def test_most_old_branches_of_a_large_trie_are_deltas():
    tries = Tries()
    tries.update({b"t": dict.fromkeys(NUMBERS[:3_000], b"old")})
    before = dict(tries.rows)
    old = tries.update({b"t": dict.fromkeys(NUMBERS[:100], b"new")}).old
    assert sum(map(len, old.forms)) < 0.7 * sum(len(before[key]) for key in old.keys)


@in_both_modes
def test_a_row_that_is_damaged_or_missing_is_noticed(mode):
    tries, dice = Tries(cache_nodes=0), random.Random(0)
    changes = dict.fromkeys(NUMBERS[:20], b"\7" * 40)
    tries.update({b"t": changes})
    root = tries.oracles[b"t"].root_hash
    for key, node in tries.rows.items():
        for wrong in (None, node[:-1], dice.randbytes(len(node))):
            writer = TrieWriter((tries.rows | {key: wrong}).get, NodeCache())
            with mode(Forest), pytest.raises(Corrupt, match=f"row {key.hex()} doesn't match"):
                writer.update([TrieChanges(b"t", root, changes)])
