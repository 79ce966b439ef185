"""Inherited changes: those that a producer of revision 4 has scheduled beyond its first members' block.

Nobody has approved them, but such a chain is valid, and may well be honest. So the members decide when one is due.
None signs the last block before it, or any later one, until its operator accepts the change, or the others have
certified that block.

Other members could appoint a producer even while nothing is certified. So if the change sets the members or the
threshold, a follower doesn't import that block either, until it is accepted or certified.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import RuleChange
from quarkparsec.interfaces.store import Reader
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.members.expiries import accepting
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch


class InheritedChanges:
    """The inherited changes of one root chain."""

    def __init__(self, reader: Reader, certificates: Certificates) -> None:
        self._chain: Final = RootStore(reader)
        self._certificates: Final = certificates
        self._changes: dict[Epoch, RuleChange] | None = None

    def obstacle(self, signed: int) -> str:
        """Why a key that has signed this block signs no later one; "" if it may."""
        return next((self.objection(each) for each in self.due() if each.number > signed), "")

    def objection(self, block: RootBlock) -> str:
        """What an operator is told about the last block before an inherited change."""
        return (
            f"{self.description(block)}. A member that wants the change runs {accepting(block.number)}; if too few "
            f"do, run `quarkparsec pause`, rewind to block {block.number - 1} if there are later ones, and appoint "
            "another producer"
        )

    def description(self, block: RootBlock) -> str:
        """The inherited change after a block, in words."""
        return (
            f"block {block.number + 1} changes {' and '.join(self._rules_in(block))} as the producer has scheduled "
            "before the members came, without their approval"
        )

    def replaces_members(self, block: RootBlock) -> bool:
        """Whether an inherited change sets the members or the threshold after this block."""
        return not {"members", "threshold"}.isdisjoint(self._rules_in(block))

    def accept(self, number: int, held: RootBlock | None) -> bool:
        """The operator agrees to a block, which may be `held` before its import. Returns whether a change was due."""
        if is_due := any(each and each.number == number for each in (*self.due(), held)):
            self._unaccepted().pop(Epoch(number), None)
        return is_due

    def due(self) -> list[RootBlock]:
        """The last blocks before the changes that the chain has reached, and that are neither certified nor
        accepted."""
        certified = self._certificates.certified
        blocks = (self._chain.block(each) for each in self._unaccepted() if certified < each)
        return [each for each in blocks if each and self._rules_in(each)]

    def _rules_in(self, block: RootBlock) -> list[str]:
        """The rules that an inherited change sets after a block, unless the members have withdrawn it."""
        change = self._unaccepted().get(block.number)
        if change is None or not block.upcoming or block.upcoming[0].block != change.block:
            return []
        return [name for name in change.values if name in block.upcoming[0].values]

    def _unaccepted(self) -> dict[Epoch, RuleChange]:
        """The changes, each by the last block before it."""
        if self._changes is None and (first := self._certificates.authority.introduction):
            later = self._chain.require(first.number).upcoming[1:]
            self._changes = {Epoch(each.block - 1): each for each in later}
        return self._changes or {}
