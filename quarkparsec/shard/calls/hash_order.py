"""The order of a storage's words in debug_storageRangeAt. Shards and the gateway must cut a page by the same one."""

from __future__ import annotations

from collections.abc import Iterable
from heapq import nsmallest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.wire.traces import Word


def first_words(words: Iterable[Word], start: bytes, count: int) -> list[Word]:
    """The first `count` words in the order of their slots' hashes, from the hash `start` on."""
    hashed = ((keccak(slot), slot, word) for slot, word in words)
    first = nsmallest(count, (each for each in hashed if each[0] >= start))
    return [(slot, word) for _, slot, word in first]
