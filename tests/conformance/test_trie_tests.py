"""Ethereum's TrieTests: the same roots, with all changes at once and one by one.

Tests with unhashed keys are skipped if one key is a prefix of another. That never happens in our tries, whose keys
are hashes or list indexes.
"""

from collections.abc import Mapping
from itertools import pairwise
from typing import Any

import pytest

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.trie.nodes import NodeCache
from quarkparsec.trie.trie import Trie
from quarkparsec.types import Hash32
from tests.checkouts import ETHEREUM_TESTS
from tests.conformance.vectors import json_files

pytestmark = [ETHEREUM_TESTS.needed, pytest.mark.computing]

Change = tuple[bytes, bytes | None]


def octets(text: str) -> bytes:
    return bytes.fromhex(text[2:]) if text.startswith("0x") else text.encode()


def changes(described: Any) -> list[Change]:
    """The changes as pairs, or as an object if their order doesn't matter. Null deletes."""
    pairs = described.items() if isinstance(described, dict) else described
    return [(octets(key), None if value is None else octets(value)) for key, value in pairs]


def has_prefix_keys(listed: list[Change]) -> bool:
    keys = sorted({key for key, _ in listed})
    return any(after.startswith(before) for before, after in pairwise(keys))


def cases() -> list[Any]:
    found = []
    for path, tests in json_files("TrieTests"):
        if "nextprev" in path:
            continue  # about neighbouring keys, not roots
        for name, test in tests.items():
            listed = changes(test["in"])
            if "secure" in path.lower():
                listed = [(keccak(key), value) for key, value in listed]
            if not has_prefix_keys(listed):
                found.append(pytest.param(listed, octets(test["root"]), id=f"{path}:{name}"))
    return found


CASES = cases()


class Stored:
    """A trie in a dict of nodes by path."""

    def __init__(self) -> None:
        self.nodes: dict[bytes, bytes] = {}
        self.root: Hash32 = EMPTY_TRIE_ROOT

    def update(self, batch: Mapping[bytes, bytes | None]) -> None:
        trie = Trie(self.nodes.get, self.root, NodeCache(1000))
        self.root, writes = trie.update(batch)
        for path, node in writes.items():
            if node is None:
                self.nodes.pop(path, None)
            else:
                self.nodes[path] = node


def test_the_suite_is_not_empty() -> None:
    assert len(CASES) >= 10


@pytest.mark.parametrize(("listed", "root"), CASES)
def test_a_batch_gives_the_expected_root(listed: list[Change], root: bytes) -> None:
    stored = Stored()
    stored.update(dict(listed))
    assert stored.root == root


@pytest.mark.parametrize(("listed", "root"), CASES)
def test_single_changes_give_the_expected_root(listed: list[Change], root: bytes) -> None:
    stored = Stored()
    for key, value in listed:
        stored.update({key: value})
    assert stored.root == root
