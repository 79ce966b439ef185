"""Keeps scheduled changes from holding against the members' will.

Until a chain has members, its producer schedules what it likes. So nothing may stay scheduled beyond their first
block. Producers of revision 4 didn't withdraw such changes, and their chains stay valid: there, the members decide
when one is due (`root.members.attester`).
"""

from __future__ import annotations

from quarkparsec.chain.members.quorum import has_approvers
from quarkparsec.chain.revisions import APPROVED_SCHEDULES, APPROVERS, EXPIRIES
from quarkparsec.chain.rules import ChainRules, RuleChange, with_change
from quarkparsec.errors import Rejected

Changes = tuple[RuleChange, ...]


def scheduled(rules: ChainRules, upcoming: Changes, wanted: RuleChange) -> Changes:
    """The upcoming changes of a block with these rules, with one more for a certain block. Raises Rejected."""
    if rules.members:
        _check_revision(rules, wanted)
        if wanted.producer and rules.revision >= APPROVED_SCHEDULES:
            # A key that was to take over later may have been stolen with the one that is replaced.
            upcoming = tuple(
                [change._replace(producer=None) if change.block > wanted.block else change for change in upcoming]
            )
        return with_change(rules, upcoming, wanted)
    if wanted.expires is not None:
        raise Rejected("this chain has no members, so it has no proposals that could expire")
    upcoming = until_members(rules, upcoming)
    if upcoming and upcoming[-1].members and upcoming[-1].block < wanted.block:
        raise Rejected(
            f"the chain has members from block {upcoming[-1].block} on, who must approve a change for block "
            f"{wanted.block}. Propose it once they have come, or choose a block up to theirs"
        )
    kept = [change for change in upcoming if change.block <= wanted.block or not wanted.members]
    return with_change(rules, kept, wanted)


def until_members(rules: ChainRules, upcoming: Changes) -> Changes:
    """The upcoming changes of a block with these rules, without those after the coming of the first members."""
    ends = (count for count, change in enumerate(upcoming, 1) if change.members)
    return upcoming if rules.members else upcoming[: next(ends, None)]


def inheritance_fault(number: int, rules: ChainRules, upcoming: Changes) -> str:
    """Why the last block without members can't leave them its upcoming changes; "" if it can, or is another block."""
    if rules.members or not (upcoming and upcoming[0].members and upcoming[0].block == number + 1):
        return ""
    if rules.revision < APPROVED_SCHEDULES or len(upcoming) == 1:
        return ""
    return (
        f"the chain has members from block {number + 1} on, but a change for block {upcoming[1].block} "
        "stays scheduled without the members' approval"
    )


def _check_revision(rules: ChainRules, wanted: RuleChange) -> None:
    """A block has the whole proposal, which older releases must be able to read until the revision has risen."""
    needed = {
        name: RuleChange(wanted.block, **{name: value}).revision
        for name, value in wanted.values.items()
    }
    needed["approvers"] = APPROVERS if has_approvers(wanted.members) else 0
    needed["an expiry"] = 0 if wanted.expires is None else EXPIRIES
    for name, revision in needed.items():
        if revision > rules.revision:
            raise Rejected(
                f"proposals with {name} need revision {revision} of the rules, "
                f"which begins once the members approve `change-rules --revision {revision}`"
            )
