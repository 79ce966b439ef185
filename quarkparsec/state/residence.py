"""Which accounts live in a shard.

The shard's entry of an account decides, together with the account's home:

    entry in this shard                            the account
    with a key of this shard, at home              lives here
    a contract with a key of this shard            lives here
    a user with a key of this shard, not at home   has been named with all 24 bytes; only such transactions see it
    none, at home                                  doesn't exist
    a contract with another shard's key            lives there: the entry is a reference
    without code, with another key, at home        the same, for a contract without code
    anything else                                  unknown here; its home knows
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quarkparsec.state.entry import Entry
from quarkparsec.state.place import Place
from quarkparsec.types import ShardKey, home_key


class Residence:
    """The rules for one shard."""

    def __init__(self, place: Place) -> None:
        self.owns: Final[Callable[[ShardKey], bool]] = place.owns

    def is_resident(self, row: Entry, is_delegated: Callable[[Entry], bool]) -> bool:
        """Whether the account lives here. `is_delegated`: whether a user's code is a delegation (EIP-7702)."""
        home = home_key(row.recipient)
        if self.owns(home):
            return row.shard_key == home or not row.exists or self.owns(row.shard_key)
        return row.exists and row.has_code and self.owns(row.shard_key) and not is_delegated(row)

    def is_reference(self, row: Entry) -> bool:
        """Whether the entry says where a contract lives."""
        is_foreign = row.exists and not self.owns(row.shard_key)
        return is_foreign and (row.has_code or self.owns(home_key(row.recipient)))
