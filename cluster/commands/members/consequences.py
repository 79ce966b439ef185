"""What `change-rules` says about a change's consequences for the members. Rules and changes are in JSON."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from cluster.commands.allow_lists import withdrawals
from cluster.commands.members.options import same_member
from quarkparsec.chain.revisions import APPROVED_SCHEDULES
from quarkparsec.codec.plurals import counted
from quarkparsec.jsonrpc.answers.cluster import ClusterState

View = Mapping[str, Any]


def scheduled_for(status: ClusterState, at_block: int | None) -> dict[str, Any]:
    """The rules that a block is due to have; by default, the first one for which they can still change."""
    rules, block = dict(status.rules), at_block or status.epoch + 2
    for change in rules["upcoming"]:
        rules |= change if int(change["atBlock"], 16) <= block else {}
    return rules


def next_rules(status: ClusterState) -> dict[str, Any]:
    """The rules of the block after the head."""
    return scheduled_for(status, status.epoch + 1)


def unapproved(status: ClusterState) -> list[View]:
    """The changes from before the members that are still scheduled. After their first approval, no block tells."""
    rules = next_rules(status)
    is_known = rules.get("members") and rules["nextProposal"] == "0x1"
    return _after(status, status.epoch + 1) if is_known else []


def notes(status: ClusterState, change: View, at_block: int | None) -> Iterator[str]:
    """What a change withdraws, and what else its values don't show."""
    block, rules = at_block or status.epoch + 2, next_rules(status)
    later, members = _after(status, block), change.get("members", ())
    if members and not rules.get("members"):
        yield "Note: from then on, every change needs the members' signatures, also one that corrects an address"
        yield (
            f"Note: no member signs yet. finalized stands still from then on, until {change.get('threshold')} of "
            "them follow the chain and have run `quarkparsec add-key member`"
        )
        for each in later:
            yield f"Note: this withdraws {_described(each)}; propose it to the members"
        return
    yield from withdrawals(change, block, later)
    for each in later:
        if change.get("producer") and "producer" in each and rules.get("members"):
            what = f"the producer that was scheduled for block {int(each['atBlock'], 16):,}"
            if int(rules["revision"], 16) >= APPROVED_SCHEDULES:
                yield f"Note: this withdraws {what}"
            else:
                yield f"Warning: {what}, {each['producer']}, still takes over"
    for each in unapproved(status):
        yield f"Warning: the members have never approved {_described(each)}, which is from before their time"
    before = scheduled_for(status, block).get("members", ())
    for each in members:
        if "approver" not in each and "approver" in (same_member(each, before) or {}):
            yield f"Note: {each['label']} loses its approver, so the key that signs its blocks approves again"


def threshold_warning(status: ClusterState, change: View, at_block: int | None) -> str:
    """A warning if the members that sign today couldn't reach the threshold after a change; otherwise ""."""
    if not (change.keys() & {"members", "threshold"} and next_rules(status).get("members")):
        return ""
    after = scheduled_for(status, at_block) | dict(change)
    threshold = int(str(after["threshold"]), 0)
    certification = status.network.certification
    signing = {
        member.address
        for member in (certification.members if certification else ())
        if member.signed and not (member.missing or member.other_history)
    }
    silent = sorted(each["label"] for each in after["members"] if each["address"] not in signing)
    if (count := len(after["members"]) - len(silent)) >= threshold:
        return ""
    return (
        f"Warning: {counted(threshold, 'member')} must sign from then on, but this cluster sees only {count} "
        f"of their keys sign today; not yet: {', '.join(silent)}. finalized will stand still until enough of those "
        "follow the chain and have run `quarkparsec add-key member`"
    )


def _after(status: ClusterState, block: int) -> list[View]:
    upcoming = status.rules["upcoming"]
    return [each for each in upcoming if int(each["atBlock"], 16) > block]


def _described(change: View) -> str:
    names = ", ".join(name for name in change if name != "atBlock")
    return f"the change of {names} for block {int(change['atBlock'], 16):,}"
