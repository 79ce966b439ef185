"""After a split, rewrites foreign entries in their reduced form (`visibility`), a bounded number per block.

The sweep follows the flat table, in the order of recipients. The trie's order would touch fewer nodes, but its paths
are hashes, and the recipients behind them aren't stored.

What a block sweeps depends only on the committed state and the cursor, so a replay sweeps the same entries. If the
block itself changes one of them, the block's version is stored.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final, NamedTuple

from quarkparsec.interfaces.store import Reader, prefix_stop
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.stored import decode_account, read_code
from quarkparsec.state.tables import ACCOUNT, account_key
from quarkparsec.state.visibility import seen_in
from quarkparsec.types import RECIPIENT_BYTES, Recipient

SWEEP_ENTRIES_MAX: Final = 256
"""Foreign entries that all shards together rewrite in one epoch after a split. With a million accounts, this takes
about 40 ms of one core, so epochs stay close to their normal length."""

SWEEP_SCANNED_MAX: Final = 1_024
"""Entries that they read to find these. Half of them are foreign, unless somebody has chosen the keys."""

FIRST: Final = Recipient(bytes(RECIPIENT_BYTES))
"""Where a sweep starts."""


class Rewrite(NamedTuple):
    """An entry whose stored form differs from the visible one."""

    stored: Account
    seen: Account | None


class Piece(NamedTuple):
    """The entries that one block sweeps."""

    cursor: bytes
    """Where the next piece starts; b"" after the last one."""
    rewrites: Mapping[Recipient, Rewrite]


def no_piece(cursor: bytes) -> Piece:
    """An empty piece, which leaves the cursor where it is."""
    return Piece(cursor, {})


def next_piece(reader: Reader, place: Place, cursor: bytes) -> Piece:
    """The piece that starts at `cursor`."""
    if not cursor:
        return no_piece(cursor)
    rewrites: dict[Recipient, Rewrite] = {}
    scanned_max, rewrites_max = map(place.share_of, (SWEEP_SCANNED_MAX, SWEEP_ENTRIES_MAX))
    rows = reader.scan(account_key(Recipient(cursor)), prefix_stop(ACCOUNT))
    for scanned, (key, encoded) in enumerate(rows):
        recipient = Recipient(key[len(ACCOUNT) :])
        if scanned == scanned_max or len(rewrites) == rewrites_max:
            return Piece(recipient, rewrites)
        stored = decode_account(encoded)
        seen = seen_in(place, stored, partial(read_code, reader))
        if seen != stored:
            rewrites[recipient] = Rewrite(stored, seen)
    return Piece(b"", rewrites)
