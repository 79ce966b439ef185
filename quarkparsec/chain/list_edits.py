"""Carries an edit of an allow-list or the deny-list into the changes that are scheduled for later blocks.

A change records a whole list, which was made from the one before it. Left alone, it would undo every edit that is
recorded afterwards for an earlier block. So an account that loses its permission loses it in all later lists. An
account that gains the permission keeps it until a scheduled change revokes it from that very account.

The members and the admins of roles aren't merged like that, because nobody would have approved the result. A change
of those withdraws the later ones.
"""

from collections.abc import Collection, Mapping
from typing import Final

from quarkparsec.errors import Rejected
from quarkparsec.types import Epoch, Recipient

_DENY_LIST: Final = "denied_senders"
LISTS: Final = ("senders", "deployers", _DENY_LIST)
"""The names of the rules whose edits are carried into later lists."""

_Accounts = frozenset[Recipient]


def withdrawn_by(changed: Collection[str]) -> list[str]:
    """Return the names of the rules whose later scheduled changes are withdrawn if the rules in `changed` change."""
    groups = ("members", "threshold"), ("role_admins",)
    return [name for group in groups if set(group) & set(changed) for name in group]


def carried(
    name: str,
    present: _Accounts,
    scheduled: Mapping[Epoch, _Accounts | None],
    block: Epoch,
    new: _Accounts,
) -> dict[Epoch, _Accounts]:
    """Apply an edit of an allow-list or the deny-list to the versions of that list which are scheduled for later.

    The edit sets the rule `name` to `new` from `block` on. `present` is the list in force. `scheduled` has the list
    of each upcoming change by its block, or None if the change leaves the list alone.

    Returns the lists after `block`. Raises Rejected if one of them would allow a revoked account again.
    """
    lists = {
        start: accounts for start, accounts in sorted(scheduled.items()) if accounts is not None
    }
    old = [present, *[accounts for start, accounts in lists.items() if start <= block]][-1]
    later = {start: accounts for start, accounts in lists.items() if start > block}
    if name == _DENY_LIST:
        return _with_denials(old, new, later)
    # An empty list allows everybody, and revokes nobody.
    return _with_allowances(name, old, new, later) if new else later


def _with_denials(
    old: _Accounts, new: _Accounts, later: Mapping[Epoch, _Accounts]
) -> dict[Epoch, _Accounts]:
    """Return the deny-lists in `later`, with the edit from `old` to `new` applied to each."""
    denied, lifted, edited = new - old, old - new, {}
    for block, listed in later.items():
        lifted &= listed  # whoever is on a still later list has been denied anew
        edited[block] = (listed | denied) - lifted
    return edited


def _with_allowances(
    name: str, old: _Accounts, new: _Accounts, later: Mapping[Epoch, _Accounts]
) -> dict[Epoch, _Accounts]:
    """Return the allow-lists in `later`, with the edit from `old` to `new` applied to each.

    Raises Rejected if an account is revoked and a later list is or becomes empty, which would allow everybody.
    """
    allowed, revoked, edited = new - old, old - new, {}
    for block, listed in later.items():
        allowed -= old - listed if listed else frozenset()
        edited[block], old = (listed | allowed) - revoked if listed else listed, listed
        if revoked and not edited[block]:
            raise Rejected(
                f"0x{min(revoked).hex()} would be allowed again: the {name} that are scheduled for block {block} "
                f"would be everybody. Change that block's list first"
            )
    return edited
