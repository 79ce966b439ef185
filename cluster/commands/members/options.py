"""The options that say who a chain's members are, for `new-genesis`, `change-rules` and `handover`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click

from cluster.command_line.options import ValueType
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


def threshold_option(usual: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """The option `--threshold`."""
    return click.option(
        "--threshold",
        type=click.IntRange(1, 2**31),
        help="How many members must sign: more than half of them.",
        show_default=usual,
    )


def member_edits(command: Callable[..., None]) -> Callable[..., None]:
    """The options `--add-member`, `--remove-member` and `--threshold`."""
    add = click.option(
        "--add-member",
        type=LabelledAddress(),
        multiple=True,
        help="An organisation that certifies blocks and approves changes. Can be repeated.",
    )
    remove = click.option(
        "--remove-member",
        metavar="LABEL|ADDRESS",
        multiple=True,
        help="A member that leaves. To give it a new key, also add it again. Can be repeated.",
    )
    return add(
        remove(threshold_option("the present one if it fits, else just above half")(command))
    )


def edited_members(rules: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """The `members` and the `threshold` after those options; nothing without them. Raises InvalidInput."""
    added: Sequence[Listed] = options["add_member"]
    if not (added or options["remove_member"] or options["threshold"]):
        return {}
    members: list[Listed] = [*rules.get("members", ())]
    for name in options["remove_member"]:
        kept = [each for each in members if name.lower() not in map(str.lower, each.values())]
        if len(kept) == len(members):
            raise InvalidInput(f"{name} can't be removed, because it is no member")
        members = kept
    members += added
    present, least = int(rules.get("threshold", "0x0"), 16), usual_threshold(len(members))
    threshold = options["threshold"] or (present if least <= present <= len(members) else least)
    return {"members": sorted(members, key=lambda each: each["address"]), "threshold": threshold}
