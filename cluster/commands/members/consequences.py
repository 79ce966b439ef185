"""The notes and warnings of `change-rules` about what a change means for the members. Rules and changes are JSON."""

from collections.abc import Iterator, Mapping
from typing import Any

from cluster.commands.allow_lists import withdrawals
from cluster.commands.members.options import find_member
from quarkparsec.chain.revisions import APPROVED_SCHEDULES
from quarkparsec.codec.plurals import counted
from quarkparsec.jsonrpc.answers.cluster import ClusterState

View = Mapping[str, Any]


def scheduled_for(status: ClusterState, at_block: int | None) -> dict[str, Any]:
    """Return the rules scheduled for `at_block`; by default for the first block whose rules can still change."""
    rules, block = dict(status.rules), at_block or status.epoch + 2
    for change in rules["upcoming"]:
        rules |= change if int(change["atBlock"], 16) <= block else {}
    return rules


def next_rules(status: ClusterState) -> dict[str, Any]:
    """Return the rules of the block after the head."""
    return scheduled_for(status, status.epoch + 1)


def unapproved(status: ClusterState) -> list[View]:
    """Return the changes that were scheduled before the chain had members, and are still pending.

    Once the members have approved a proposal, these can't be told apart, and the result is empty.
    """
    rules = next_rules(status)
    is_known = rules.get("members") and rules["nextProposal"] == "0x1"
    return _changes_after(status, status.epoch + 1) if is_known else []


def notes(status: ClusterState, change: View, at_block: int | None) -> Iterator[str]:
    """Yield notes on the side effects of `change` at `at_block`, such as the scheduled changes that it cancels."""
    block, rules = at_block or status.epoch + 2, next_rules(status)
    later, members = _changes_after(status, block), change.get("members", ())
    if members and not rules.get("members"):
        yield "Note: from then on, every change needs the members' signatures, also one that corrects an address"
        yield (
            f"Note: no member signs yet. Finality will stall from then on, until {change.get('threshold')} of "
            "them follow the chain and have run `quarkparsec add-key member`"
        )
        for scheduled in later:
            yield f"Note: this withdraws {_describe_change(scheduled)}; propose it to the members"
        return
    yield from withdrawals(change, block, later)
    for scheduled in later:
        if change.get("producer") and "producer" in scheduled and rules.get("members"):
            what = f"the producer that was scheduled for block {int(scheduled['atBlock'], 16):,}"
            if int(rules["revision"], 16) >= APPROVED_SCHEDULES:
                yield f"Note: this withdraws {what}"
            else:
                yield f"Warning: {what}, {scheduled['producer']}, still takes over"
    for scheduled in unapproved(status):
        yield f"Warning: the members have never approved {_describe_change(scheduled)}, which predates them"
    before = scheduled_for(status, block).get("members", ())
    for member in members:
        if "approver" not in member and "approver" in (find_member(member, before) or {}):
            yield f"Note: {member['label']} loses its approver, so the key that signs its blocks approves again"


def threshold_warning(status: ClusterState, change: View, at_block: int | None) -> str | None:
    """Return a warning if the members that sign today couldn't reach the threshold after `change`; otherwise None."""
    if not (change.keys() & {"members", "threshold"} and next_rules(status).get("members")):
        return None
    after = scheduled_for(status, at_block) | dict(change)
    threshold = int(str(after["threshold"]), 0)
    certification = status.network.certification
    signing = {
        member.address
        for member in (certification.members if certification else ())
        if member.signed and not (member.missing or member.other_history)
    }
    not_signing = sorted(
        member["label"] for member in after["members"] if member["address"] not in signing
    )
    if (count := len(after["members"]) - len(not_signing)) >= threshold:
        return None
    return (
        f"Warning: {counted(threshold, 'member')} must sign from then on, but this cluster sees only {count} "
        f"of their keys sign today; not yet: {', '.join(not_signing)}. Finality will stall until enough of those "
        "follow the chain and have run `quarkparsec add-key member`"
    )


def _changes_after(status: ClusterState, block: int) -> list[View]:
    """Return the changes that are scheduled for after `block`."""
    upcoming = status.rules["upcoming"]
    return [change for change in upcoming if int(change["atBlock"], 16) > block]


def _describe_change(change: View) -> str:
    names = ", ".join(name for name in change if name != "atBlock")
    return f"the change of {names} for block {int(change['atBlock'], 16):,}"
