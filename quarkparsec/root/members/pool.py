"""Attestation pool: the attestations that a master keeps in memory, a few for each member.

Members sign at their own pace, so their last blocks may differ, while a certificate needs one block. So with its last
block, a member also signs that block's *roundings*: 13, 12 and 8 for block 13. Two members that are a few blocks
apart then share a recent one.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.types import Epoch, Recipient

KEPT_PER_MEMBER_MAX: Final = 32
"""Enough for the roundings between two checkpoints, and for some seconds of blocks. A faulty member evicts only its
own."""


def roundings(number: int, after: int) -> list[Epoch]:
    """Return the block `number` and its roundings that are above `after`. Each clears one more of the lowest set
    bits: 13, 12, 8. Members sign all of them, so that members at different heights have a block in common."""
    found = [Epoch(number)]
    while (number := number & (number - 1)) > after:
        found.append(Epoch(number))
    return found


class Held(NamedTuple):
    """An attestation in the pool."""

    signature: bytes
    is_for_sources: bool
    """Whether it is passed on to this cluster's sources, because it hasn't come from one."""


class AttestationPool:
    """Attestations by member and statement."""

    def __init__(self) -> None:
        self._held: Final[dict[Recipient, dict[Statement, Held]]] = {}
        """The attestations by member. Invariant: len(_held[member]) <= KEPT_PER_MEMBER_MAX."""

    def of(self, member: Recipient) -> dict[Statement, Held]:
        """Return the attestations of `member`, by statement."""
        return self._held.get(member, {})

    def __iter__(self) -> Iterator[tuple[Recipient, Attestation, bool]]:
        """Yield each attestation with its member, and whether it is for the sources."""
        for member, held in self._held.items():
            for statement, (signature, is_for_sources) in held.items():
                yield member, Attestation(statement, signature), is_for_sources

    def add(
        self, member: Recipient, attestation: Attestation, *, is_for_sources: bool, head: int = 0
    ) -> bool:
        """Add the `attestation` of `member`, and return whether it is new.

        If the member then has too many, evict the lowest. The roundings of its highest block, and its last
        attestation up to `head`, are evicted last.
        """
        held = self._held.setdefault(member, {})
        if attestation.statement in held:
            return False
        held[attestation.statement] = Held(attestation.signature, is_for_sources)
        if len(held) > KEPT_PER_MEMBER_MAX:
            useful = roundings(max(statement.number for statement in held), 0)
            useful += sorted(statement.number for statement in held if statement.number <= head)[
                -1:
            ]
            del held[
                min(held, key=lambda statement: (statement.number in useful, statement.number))
            ]
        return True

    def signatures(self, statement: Statement) -> dict[Recipient, bytes]:
        """Return the signatures of a statement, in the order of their members."""
        members = (member for member in sorted(self._held) if statement in self._held[member])
        return {member: self._held[member][statement].signature for member in members}

    def drop(self, member: Recipient, statement: Statement) -> None:
        """Forget an attestation."""
        del self._held[member][statement]
