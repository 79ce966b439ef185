"""Row compression for accounts on the disk. It is invisible outside the database.

Most accounts have neither storage nor code, and the two hashes that say so are most of their bytes: in their own
rows, in the leaves of the trie, and in the history. So these rows leave the hashes out, and say where they belong:

    0xbf ‖ position ‖ the other bytes

LevelDB's own compression would save as much, but doubles the cost of compactions. Only databases of data format 6 get
such rows.
"""

from typing import Final

from quarkparsec.state.account import NO_STORAGE_NO_CODE
from quarkparsec.state.tables import ACCOUNT, ACCOUNT_NODE, DIFF

TABLES: Final = (ACCOUNT, ACCOUNT_NODE, DIFF + ACCOUNT)

MARK: Final = b"\xbf"
"""Whole rows of these tables are RLP lists, which never begin like this."""

_NOWHERE: Final = 255
_PREFIXES: Final = [MARK + bytes((position,)) for position in range(_NOWHERE + 1)]


def shorten(value: bytes) -> bytes:
    """Return the stored form of `value`, a row of one of the TABLES."""
    before, hashes, after = value[:_NOWHERE].partition(NO_STORAGE_NO_CODE)
    if hashes:
        return _PREFIXES[len(before)] + before + after + value[_NOWHERE:]
    return _PREFIXES[_NOWHERE] + value if value[:1] == MARK else value


def expand(key: bytes, stored: bytes) -> bytes:
    """Return the original value of the row `stored`, which begins with MARK."""
    if len(stored) < 2 or not key.startswith(TABLES):
        return stored
    end = 2 + stored[1]
    return (
        stored[2:] if stored[1] == _NOWHERE else stored[2:end] + NO_STORAGE_NO_CODE + stored[end:]
    )
