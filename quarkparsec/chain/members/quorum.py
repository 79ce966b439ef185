"""The members that the rules name, and the threshold of them whose signatures count.

The threshold is above half. So two sets of signatures always have a member in common.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from quarkparsec.codec.quantities import data
from quarkparsec.crypto.signatures import signer_of_text
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import Epoch, Recipient

MEMBERS_MAX: Final = 64
"""The rules travel with every block, and each cluster checks the signatures of all members."""

_LABEL: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9 ._-]{0,30}[A-Za-z0-9.])?")
"""Labels stand in the text that members sign, where they must not be able to hide or imitate anything."""


class ChainMember(NamedTuple):
    """One of the organisations that own a chain."""

    address: Recipient
    label: str

    def __str__(self) -> str:
        return f"{self.label} ({data(self.address)})"


Members = tuple[ChainMember, ...]
"""In the order of their addresses."""


class Quorum(NamedTuple):
    """The members of some consecutive blocks."""

    members: Members = ()
    threshold: int = 0
    since: Epoch = Epoch(0)
    """The first of those blocks; 0 for the members of the genesis file."""

    def member(self, address: Recipient) -> ChainMember | None:
        """The member with this address."""
        return next((each for each in self.members if each.address == address), None)

    def fault(self) -> str:
        """Why no chain can have these members; "" if one can."""
        count, threshold = len(self.members), self.threshold
        if count > MEMBERS_MAX:
            return f"a chain may have at most {MEMBERS_MAX} members"
        for member in self.members:
            if not _LABEL.fullmatch(member.label):
                return (
                    f"a member's label has 1 to 32 letters, digits, spaces, dots, dashes and underscores, "
                    f"and begins and ends with a letter or digit, but {member.label[:40]!r} doesn't"
                )
            if not any(member.address):
                return "a member must not be the zero address, whose key nobody has"
        if len({each.address for each in self.members}) < count:
            return "two members have the same address"
        if len({each.label.lower() for each in self.members}) < count:
            return "two members have the same label"
        if threshold > count:
            return f"a threshold of {threshold} can't be reached by {count} members"
        if count and 2 * threshold <= count:
            return (
                f"the threshold must be above half of the {count} members, so at least {count // 2 + 1}, "
                "or two groups of them could each certify a history"
            )
        return ""

    def approving(
        self, text: str, signatures: Iterable[bytes], summary: str = ""
    ) -> tuple[bytes, ...]:
        """The signatures of a text, in the order of their signers. Raises Rejected unless they are a threshold of
        the members', and nothing else. Each member may have signed the text's `summary` instead."""
        by_member: dict[ChainMember, bytes] = {}
        for position, signature in enumerate(signatures, 1):
            try:
                signer = signer_of_text(text, signature)
                member = self.member(signer)
                if member is None and summary:
                    member = self.member(signer_of_text(summary, signature))
            except InvalidInput as error:
                raise Rejected(f"signature {position}: {error}") from error
            if member is None:
                raise Rejected(
                    f"signature {position} is no member's: it is by {data(signer)}, or it is of another text"
                )
            if member in by_member:
                raise Rejected(f"{member} has signed twice, which counts only once")
            by_member[member] = signature
        if len(by_member) < self.threshold:
            lacking = ", ".join(each.label for each in self.members if each not in by_member)
            raise Rejected(
                f"{self.threshold} members must sign, but only {len(by_member)} did; not yet: {lacking}"
            )
        return tuple([by_member[each] for each in sorted(by_member)])


def usual_threshold(count: int) -> int:
    """The smallest threshold that so many members can have."""
    return count // 2 + 1
