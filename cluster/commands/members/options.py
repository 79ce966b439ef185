"""The options that say who a chain's members are, for `new-genesis`, `change-rules` and `handover`."""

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

MemberJson = Mapping[str, str]
"""A member in JSON: its label, its address, and optionally its approver."""


class LabelledAddress(ValueType[MemberJson]):
    """A member's label and address."""

    name = "LABEL=ADDRESS"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> MemberJson:
        label, is_labelled, address = value.rpartition("=")
        if not is_labelled:
            self.fail(f"{value} is not LABEL=ADDRESS, such as bank-a=0x…", param, ctx)
        try:
            return member_view(ChainMember(read_checked_address(address.strip()), label.strip()))
        except InvalidInput as error:
            self.fail(str(error), param, ctx)


class _Approver(LabelledAddress):
    """LABEL=ADDRESS for a member's approver, or LABEL=none to remove the approver."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> MemberJson:
        label, _, address = value.rpartition("=")
        if label and address.strip().lower() == "none":
            return {"label": label.strip()}
        return super().convert(value, param, ctx)


def approver_option(command: Callable[..., None]) -> Callable[..., None]:
    """Add the option `--approver` to `command`."""
    return key_option(
        "--approver",
        type=_Approver(),
        multiple=True,
        help="The address whose key, kept offline, signs a member's approvals instead of the key that signs its "
        "blocks, or `none`. Can be repeated.",
    )(command)


def threshold_option(usual: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the decorator for the option `--threshold`, whose help shows `usual` as the default."""
    return key_option(
        "--threshold",
        type=click.IntRange(1, 2**31),
        help="How many members must sign: more than half of them.",
        show_default=usual,
    )


def member_edits(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options `--add-member`, `--remove-member`, `--approver` and `--threshold` to `command`."""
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
        help="A member to remove. To give it a new key, also add it again; it keeps its approver. Can be repeated.",
    )
    threshold = threshold_option("the present one if it fits, else just above half")
    return add(remove(approver_option(threshold(command))))


def edited_members(rules: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Apply the options of `member_edits` to `rules`, and return the new `members` and `threshold`.

    The result is empty if none of those options was given. Raises InvalidInput.
    """
    added: Sequence[MemberJson] = options["add_member"]
    if not (added or options["remove_member"] or options["approver"] or options["threshold"]):
        return {}
    members: list[MemberJson] = [*rules.get("members", ())]
    for name in options["remove_member"]:
        kept = [
            member for member in members if name.lower() not in map(str.lower, member.values())
        ]
        if len(kept) == len(members):
            raise InvalidInput(f"{name} can't be removed, because it is not a member")
        members = kept
    removed = [member for member in rules.get("members", ()) if member not in members]
    members += [{**(find_member(member, removed) or {}), **member} for member in added]
    members = with_approvers(members, options["approver"])
    present, least = int(rules.get("threshold", "0x0"), 16), usual_threshold(len(members))
    threshold = options["threshold"] or (present if least <= present <= len(members) else least)
    return {
        "members": sorted(members, key=lambda member: member["address"]),
        "threshold": threshold,
    }


def find_member(member: MemberJson, others: Sequence[MemberJson]) -> MemberJson | None:
    """Find `member` among `others` by its label, or else by its address."""
    fields = ("label", "address")
    found = (
        other for name in fields for other in others if other[name].lower() == member[name].lower()
    )
    return next(found, None)


def with_approvers(
    members: Sequence[MemberJson], approvers: Sequence[MemberJson]
) -> list[MemberJson]:
    """Return `members` with the `approvers` of the option `--approver` set or removed. Raises InvalidInput."""
    edited = [dict(member) for member in members]
    if len({approver["label"].lower() for approver in approvers}) < len(approvers):
        raise InvalidInput("--approver names a member twice, but each can have only one")
    for approver in approvers:
        member = next(
            (
                candidate
                for candidate in edited
                if candidate["label"].lower() == approver["label"].lower()
            ),
            None,
        )
        if member is None:
            raise InvalidInput(f"--approver: no member has the label {approver['label']}")
        member.pop("approver", None)
        if "address" in approver:
            member["approver"] = approver["address"]
    return [*edited]
