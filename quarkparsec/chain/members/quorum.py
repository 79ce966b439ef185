"""The members that the rules name, and the threshold of them whose signatures count.

The threshold is above half. So two sets of signatures always have a member in common.
"""

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from quarkparsec.codec.plurals import counted
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.signatures import signer_of_text
from quarkparsec.errors import InvalidInput, Rejected, UnknownSigner
from quarkparsec.primitives.named_only import NamedOnly
from quarkparsec.types import Epoch, Recipient

MEMBERS_MAX: Final = 64
"""The most members of a chain. Every block carries the rules, and each cluster verifies all members' signatures."""

_LABEL: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9 ._-]{0,30}[A-Za-z0-9.])?")
"""A valid label. Labels appear in signed texts, where they must not be able to hide or imitate anything."""


class _MemberTuple(NamedTuple):
    address: Recipient
    """The address whose key attests blocks."""
    label: str


class ChainMember(NamedOnly, _MemberTuple):
    """One of the organisations that own a chain."""

    named_only = ("approver",)

    approver: Recipient | None = None
    """A separate address that signs the member's proposals and appointments. Its key can stay offline."""

    @property
    def addresses(self) -> tuple[Recipient, ...]:
        """The address for blocks, and the approver if there is one."""
        return (self.address, self.approver) if self.approver else (self.address,)

    @property
    def text(self) -> str:
        """The member as it is written in a signed text. That is unambiguous, because no label has parentheses."""
        approver = f" (approver {data(self.approver)})" if self.approver else ""
        return f"{data(self.address)} {self.label}{approver}"

    def __str__(self) -> str:
        return f"{self.label} ({data(self.address)})"


Members = tuple[ChainMember, ...]
"""The members of a chain, sorted by address."""


class Quorum(NamedTuple):
    """The members and the threshold that are in force for a range of blocks."""

    members: Members = ()
    threshold: int = 0
    since: Epoch = Epoch(0)
    """The first block of the range; 0 for the members of the genesis file."""

    def member(self, address: Recipient) -> ChainMember | None:
        """Return the member that attests blocks with `address`, or None."""
        return next((member for member in self.members if member.address == address), None)

    def find_error(self, producer: Recipient | None = None) -> str | None:
        """Return why these members and this threshold are invalid on a chain with `producer`, or None if valid."""
        count, threshold = len(self.members), self.threshold
        if count > MEMBERS_MAX:
            return f"a chain may have at most {MEMBERS_MAX} members"
        for member in self.members:
            if not _LABEL.fullmatch(member.label):
                return (
                    f"a member's label has 1 to 32 letters, digits, spaces, dots, dashes and underscores, "
                    f"and begins and ends with a letter or digit, but {member.label[:40]!r} doesn't"
                )
        if error := self._find_key_error(producer):
            return error
        if len({member.label.lower() for member in self.members}) < count:
            return "two members have the same label"
        if threshold > count:
            return f"a threshold of {threshold} can't be reached by {counted(count, 'member')}"
        if count and 2 * threshold <= count:
            return (
                f"the threshold must be above half of the {counted(count, 'member')}, so at least {count // 2 + 1}, "
                "or two groups of them could each certify a history"
            )
        return None

    def _find_key_error(self, producer: Recipient | None) -> str | None:
        addresses = [address for member in self.members for address in member.addresses]
        if producer in addresses:
            return "the producer's key must not be a member's, or one stolen key would count twice"
        if not all(map(any, addresses)):
            return "a member must not be the zero address, whose key nobody has"
        if len({member.address for member in self.members}) < len(self.members):
            return "two members have the same address"
        if len(set(addresses)) < len(addresses):
            return (
                "an approver must differ from every member's address, and from all other approvers"
            )
        return None

    def approving(
        self, text: str, signatures: Iterable[bytes], summary: str = ""
    ) -> tuple[bytes, ...]:
        """Verify the `signatures` of a proposal or an appointment, and return them in the order of the members.

        Each member may have signed `text` or its `summary`. Raises Rejected unless a threshold of the members has
        signed, each once, and nobody else.
        """
        return self._verify(text, signatures, summary, is_approval=True)

    def verify_attestations(self, text: str, signatures: Iterable[bytes]) -> tuple[bytes, ...]:
        """Verify that a threshold of the members has signed `text`, a statement about a block. Raises Rejected.

        Only their keys for blocks count, not their approvers'. Returns `signatures` in the order of the members.
        """
        return self._verify(text, signatures, "", is_approval=False)

    def _verify(
        self, text: str, signatures: Iterable[bytes], summary: str, *, is_approval: bool
    ) -> tuple[bytes, ...]:
        """Verify `signatures`, and sort them by member.

        With `is_approval`, a member's approver must sign if it has one.
        """
        holders = {address: member for member in self.members for address in member.addresses}
        by_member: dict[ChainMember, bytes] = {}
        for position, signature in enumerate(signatures, 1):
            try:
                signer = first = signer_of_text(text, signature)
                if signer not in holders and summary:
                    signer = signer_of_text(summary, signature)
            except InvalidInput as error:
                raise Rejected(f"signature {position}: {error}") from error
            if (member := holders.get(signer)) is None:
                raise UnknownSigner(
                    f"signature {position} is no member's: it is by {data(first)}, or it is of another text"
                )
            expected = member.approver if is_approval and member.approver else member.address
            if signer != expected:
                used, needed = ("blocks", "approvals") if is_approval else ("approvals", "blocks")
                raise Rejected(
                    f"signature {position} is by {member.label}'s key for {used}; "
                    f"this needs its key for {needed}, that of {data(expected)}"
                )
            if member in by_member:
                raise Rejected(f"{member} has signed twice, which counts only once")
            by_member[member] = signature
        if len(by_member) < self.threshold:
            lacking = ", ".join(member.label for member in self.members if member not in by_member)
            raise Rejected(
                f"{counted(self.threshold, 'member')} must sign, but only {len(by_member)} did; not yet: {lacking}"
            )
        return tuple([by_member[member] for member in sorted(by_member)])


def has_approvers(members: Members | None) -> bool:
    """Return whether any of `members` has a separate address for approvals."""
    return any(member.approver for member in members or ())


def usual_threshold(count: int) -> int:
    """Return the default threshold for `count` members: the smallest majority."""
    return count // 2 + 1
