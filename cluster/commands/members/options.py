"""The options that say who a chain's members are, for `new-genesis`, `change-rules` and `handover`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click

from cluster.command_line.options import ValueType
from cluster.commands.rule_options import (
    key_option,
)
from quarkparsec.chain.genesis.values import read_checked_address
from quarkparsec.chain.members.quorum import ChainMember, usual_threshold
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.views.rules import member_view

Listed = Mapping[str, str]
"""A member as JSON has it."""


class LabelledAddress(ValueType[Listed]):
    """A member's label and address."""

    name = "LABEL=ADDRESS"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> Listed:
        label, is_labelled, address = value.rpartition("=")
        if not is_labelled:
            self.fail(f"{value} is not LABEL=ADDRESS, such as bank-a=0x…", param, ctx)
        try:
            return member_view(ChainMember(read_checked_address(address.strip()), label.strip()))
        except InvalidInput as error:
            self.fail(str(error), param, ctx)


class _Approver(LabelledAddress):
    """A member's label, and an address unless it is to have no approver."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> Listed:
        label, _, address = value.rpartition("=")
        if label and address.strip().lower() == "none":
            return {"label": label.strip()}
        return super().convert(value, param, ctx)


def approver_option(command: Callable[..., None]) -> Callable[..., None]:
    """The option `--approver`."""
    return key_option(
        "--approver",
        type=_Approver(),
        multiple=True,
        help="The address whose key, kept offline, signs a member's approvals instead of the key that signs its "
        "blocks, or `none`. Can be repeated.",
    )(command)


def threshold_option(usual: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """The option `--threshold`."""
    return key_option(
        "--threshold",
        type=click.IntRange(1, 2**31),
        help="How many members must sign: more than half of them.",
        show_default=usual,
    )


def member_edits(command: Callable[..., None]) -> Callable[..., None]:
    """The options `--add-member`, `--remove-member`, `--approver` and `--threshold`."""
    add = key_option(
        "--add-member",
        type=LabelledAddress(),
        multiple=True,
        help="An organisation that certifies blocks and approves changes. Can be repeated.",
    )
    remove = key_option(
        "--remove-member",
        metavar="LABEL|ADDRESS",
        multiple=True,
        help="A member that leaves. To give it a new key, also add it again; it keeps its approver. Can be repeated.",
    )
    threshold = threshold_option("the present one if it fits, else just above half")
    return add(remove(approver_option(threshold(command))))


def edited_members(rules: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """The `members` and the `threshold` after those options; nothing without them. Raises InvalidInput."""
    added: Sequence[Listed] = options["add_member"]
    if not (added or options["remove_member"] or options["approver"] or options["threshold"]):
        return {}
    members: list[Listed] = [*rules.get("members", ())]
    for name in options["remove_member"]:
        kept = [each for each in members if name.lower() not in map(str.lower, each.values())]
        if len(kept) == len(members):
            raise InvalidInput(f"{name} can't be removed, because it is no member")
        members = kept
    removed = [each for each in rules.get("members", ()) if each not in members]
    members += [{**(same_member(each, removed) or {}), **each} for each in added]
    members = with_approvers(members, options["approver"])
    present, least = int(rules.get("threshold", "0x0"), 16), usual_threshold(len(members))
    threshold = options["threshold"] or (present if least <= present <= len(members) else least)
    return {"members": sorted(members, key=lambda each: each["address"]), "threshold": threshold}


def same_member(member: Listed, others: Sequence[Listed]) -> Listed | None:
    """The one among others that has a member's label, or else its address."""
    fields = ("label", "address")
    found = (it for name in fields for it in others if it[name].lower() == member[name].lower())
    return next(found, None)


def with_approvers(members: Sequence[Listed], approvers: Sequence[Listed]) -> list[Listed]:
    """The members after the options `--approver`. Raises InvalidInput."""
    edited = [dict(each) for each in members]
    if len({each["label"].lower() for each in approvers}) < len(approvers):
        raise InvalidInput("--approver names a member twice, but each can have only one")
    for each in approvers:
        member = next((it for it in edited if it["label"].lower() == each["label"].lower()), None)
        if member is None:
            raise InvalidInput(f"--approver: no member has the label {each['label']}")
        member.pop("approver", None)
        if "address" in each:
            member["approver"] = each["address"]
    return [*edited]
