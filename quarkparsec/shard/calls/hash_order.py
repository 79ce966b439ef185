"""The sort order of debug_storageRangeAt. Shards and the gateway must cut pages in the same order."""

from collections.abc import Iterable
from heapq import nsmallest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.wire.traces import Word


def first_words(words: Iterable[Word], start: bytes, count: int) -> list[Word]:
    """Return the first `count` of `words`, ordered by slot hash, among those whose hash is at least `start`."""
    hashed = ((keccak(slot), slot, word) for slot, word in words)
    first = nsmallest(count, (item for item in hashed if item[0] >= start))
    return [(slot, word) for _, slot, word in first]
