"""Carries an edit of an allow-list or the deny-list into the changes that are scheduled for later blocks.

A change records a whole list, which was made from the one before it. Left alone, it would undo every edit that is
recorded afterwards for an earlier block. So an account that loses its permission loses it in all later lists. One
that gets it keeps it until a scheduled change takes it away from that very account.

The members and the admins of roles aren't merged like that, because nobody would have approved the result. A change
of those withdraws the later ones.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from quarkparsec.errors import Rejected
from quarkparsec.types import Epoch, Recipient

_DENY_LIST: Final = "denied_senders"
LISTS: Final = ("senders", "deployers", _DENY_LIST)
"""The rules that list accounts."""

_Accounts = frozenset[Recipient]


def withdrawn_by(changed: Collection[str]) -> list[str]:
    """The rules whose later changes are withdrawn if these rules change."""
    groups = ("members", "threshold"), ("role_admins",)
    return [name for group in groups if set(group) & set(changed) for name in group]


def carried(
    name: str,
    present: _Accounts,
    scheduled: Mapping[Epoch, _Accounts | None],
    block: Epoch,
    new: _Accounts,
) -> dict[Epoch, _Accounts]:
    """The scheduled lists after `block`, if the rule `name` gets the list `new` there. Raises Rejected.

    `scheduled` has None for a change that leaves the list alone.
    """
    lists = {at: accounts for at, accounts in sorted(scheduled.items()) if accounts is not None}
    old = [present, *[accounts for at, accounts in lists.items() if at <= block]][-1]
    later = {at: accounts for at, accounts in lists.items() if at > block}
    if name == _DENY_LIST:
        return _with_denials(old, new, later)
    # An empty list allows everybody, and revokes nobody.
    return _with_allowances(name, old, new, later) if new else later


def _with_denials(
    old: _Accounts, new: _Accounts, later: Mapping[Epoch, _Accounts]
) -> dict[Epoch, _Accounts]:
    denied, lifted, edited = new - old, old - new, {}
    for block, listed in later.items():
        lifted &= listed  # whoever is on a still later list has been denied anew
        edited[block] = (listed | denied) - lifted
    return edited


def _with_allowances(
    name: str, old: _Accounts, new: _Accounts, later: Mapping[Epoch, _Accounts]
) -> dict[Epoch, _Accounts]:
    allowed, revoked, edited = new - old, old - new, {}
    for block, listed in later.items():
        allowed -= old - listed if listed else frozenset()
        edited[block], old = (listed | allowed) - revoked if listed else listed, listed
        if revoked and not edited[block]:
            raise Rejected(
                f"0x{min(revoked).hex()} would come back: the {name} that are scheduled for block {block} "
                f"would be everybody. Change that block's list first"
            )
    return edited
