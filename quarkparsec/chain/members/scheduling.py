"""Withdraws scheduled changes that would take effect without the members' approval.

Until a chain has members, its producer can schedule any change. So nothing may stay scheduled beyond the first block
with members. Producers of revision 4 didn't withdraw such changes, and their chains stay valid: there, the members
decide about such a change when it is due (`root.members.attester`).
"""

from quarkparsec.chain.members.quorum import has_approvers
from quarkparsec.chain.revisions import APPROVED_SCHEDULES, APPROVERS, EXPIRIES
from quarkparsec.chain.rules import ChainRules, RuleChange, with_change
from quarkparsec.errors import Rejected

Changes = tuple[RuleChange, ...]


def scheduled(rules: ChainRules, upcoming: Changes, wanted: RuleChange) -> Changes:
    """Merge the change `wanted` into the schedule `upcoming`, and drop the later changes that it withdraws.

    Giving a chain its first members withdraws all later changes. With members, a new producer withdraws later changes
    of the producer. `rules` are those of the recording block. Raises Rejected.
    """
    if rules.members:
        _check_revision(rules, wanted)
        if wanted.producer and rules.revision >= APPROVED_SCHEDULES:
            # A key that was to take over later may have been stolen with the one that is replaced.
            upcoming = tuple(
                [
                    change._replace(producer=None) if change.block > wanted.block else change
                    for change in upcoming
                ]
            )
        return with_change(rules, upcoming, wanted)
    if wanted.expires is not None:
        raise Rejected("this chain has no members, so it has no proposals that could expire")
    upcoming = until_members(rules, upcoming)
    if upcoming and upcoming[-1].members and upcoming[-1].block < wanted.block:
        raise Rejected(
            f"the chain has members from block {upcoming[-1].block} on, who must approve a change for block "
            f"{wanted.block}. Propose it after that block, or schedule it no later than that block"
        )
    kept = [change for change in upcoming if change.block <= wanted.block or not wanted.members]
    return with_change(rules, kept, wanted)


def until_members(rules: ChainRules, upcoming: Changes) -> Changes:
    """Return `upcoming` without the changes after the one that gives the chain its first members.

    If `rules` already have members, nothing is dropped.
    """
    ends = (count for count, change in enumerate(upcoming, 1) if change.members)
    return upcoming if rules.members else upcoming[: next(ends, None)]


def find_inherited_schedule_error(number: int, rules: ChainRules, upcoming: Changes) -> str | None:
    """Return an error if block `number` is the last without members, and leaves later changes scheduled.

    Returns None otherwise, and before the revision APPROVED_SCHEDULES.
    """
    if rules.members or not (upcoming and upcoming[0].members and upcoming[0].block == number + 1):
        return None
    if rules.revision < APPROVED_SCHEDULES or len(upcoming) == 1:
        return None
    return (
        f"the chain has members from block {number + 1} on, but a change for block {upcoming[1].block} "
        "stays scheduled without the members' approval"
    )


def _check_revision(rules: ChainRules, wanted: RuleChange) -> None:
    """Raise Rejected if the proposal `wanted` uses a feature of a later revision than `rules` have.

    A block contains the whole proposal, and older releases must be able to read it until the revision is raised.
    """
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
