"""Parses, edits and describes the allow-lists and the deny-list, for `new-genesis` and `change-rules`."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import click

from cluster.command_line.options import ValueType
from cluster.disk import bounded
from quarkparsec.chain.genesis.values import read_checked_address
from quarkparsec.chain.list_edits import LISTS, carried, withdrawn_by
from quarkparsec.codec.quantities import data
from quarkparsec.codec.text import as_utf8
from quarkparsec.crypto.checksum import with_checksum
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.answers.admin import ChangedRules
from quarkparsec.types import Epoch, Recipient

EVERYBODY: Final = "everybody"
NOBODY: Final = "nobody"


class Accounts(ValueType[list[str]]):
    """A comma-separated list of addresses, or `@file` to read them from a file.

    The keyword `for_none`, usually `everybody`, stands for the empty list.
    """

    name = "addresses"

    def __init__(self, for_none: str | None = EVERYBODY) -> None:
        self._for_none: Final = for_none

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> list[str]:
        if value == self._for_none:
            return []
        try:
            text = (
                _read_address_file(Path(value[1:]).expanduser())
                if value.startswith("@")
                else value
            )
            found = [
                data(read_checked_address(address)) for address in re.findall(r"[^\s,;]+", text)
            ]
        except InvalidInput as error:
            self.fail(str(error), param, ctx)
        if not found:
            self.fail(f"{value!r} names no address", param, ctx)
        return found


def edit_deny_list(
    listed: Iterable[str], denied: Sequence[list[str]], lifted: Sequence[list[str]] = ()
) -> list[str]:
    """Return the deny-list `listed` with `denied` added and `lifted` removed.

    Each item of those is the value of one option, where an empty list stands for `everybody`. Raises InvalidInput.
    """
    added, removed = set[str]().union(*denied), set[str]().union(*lifted)
    if [] in denied:
        raise InvalidInput(
            f"`{EVERYBODY}` can't be denied; --allow-sender lists who still may send"
        )
    if both := added & removed:
        raise InvalidInput(f"{min(both)} can't be both denied and undenied")
    if unknown := removed - set(listed):
        raise InvalidInput(f"{min(unknown)} can't be undenied, because it isn't in the deny-list")
    return sorted(added if [] in lifted else {*listed, *added} - removed)


def edit_allow_list(
    listed: Iterable[str], allowed: Sequence[list[str]], revoked: Sequence[list[str]] = ()
) -> list[str]:
    """Return the allow-list `listed` with `allowed` added and `revoked` removed.

    Each item of those is the value of one option, where an empty list stands for `everybody`. Raises InvalidInput.
    """
    added, removed = set[str]().union(*allowed), set[str]().union(*revoked)
    if [] in revoked or ([] in allowed and (added or removed)):
        raise InvalidInput(f"`{EVERYBODY}` can only be allowed, and only alone")
    if [] in allowed:
        return []
    if unknown := removed - set(listed):
        raise InvalidInput(
            f"{min(unknown)} can't be revoked, because it isn't in the list; "
            "for a scheduled list, give its --at-block"
        )
    after = {*listed, *added} - removed
    if removed and not after:
        raise InvalidInput(
            f"that would empty the list, which allows {EVERYBODY}; allow another account instead"
        )
    return sorted(after)


def describe_accounts(listed: Collection[object], if_empty: str = EVERYBODY) -> str:
    """Describe the size of `listed`, as in "3 accounts", or return `if_empty`."""
    return {0: if_empty, 1: "1 account"}.get(len(listed), f"{len(listed):,} accounts")


def deployer_notes(senders: Collection[str], deployers: Collection[str]) -> list[str]:
    """Return a note if some `deployers` aren't allowed `senders`.

    That is correct for a factory, so it is no error.
    """
    unable = sorted({*deployers} - {*senders}) if senders else []
    if not unable:
        return []
    more = f" and {len(unable) - 1:,} more" if unable[1:] else ""
    return [
        f"Note: 0x{with_checksum(unable[0][2:])}{more} may deploy, but not send. "
        "Unless a deployer is a factory, it also needs --allow-sender"
    ]


def scheduled_list_notes(plan: ChangedRules, upcoming: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return a note for each list in the `upcoming` changes that a new change also edits.

    `plan` is the answer to the new change's dry run.
    """

    def accounts(listed: Iterable[str]) -> frozenset[Recipient]:
        return frozenset(Recipient(bytes.fromhex(address[2:])) for address in listed)

    block, notes = Epoch(plan.at_block), []
    for field, name in zip(("senders", "deployers", "deniedSenders"), LISTS, strict=True):
        old, new = (accounts(rules.get(field, ())) for rules in (plan.before, plan.after))
        lists = {
            Epoch(int(change["atBlock"], 16)): accounts(change[field])
            for change in upcoming
            if field in change
        }
        later = {
            later_block: listed for later_block, listed in lists.items() if later_block > block
        }
        for later_block, edited_list in carried(name, old, later, block, new).items():
            for verb, difference in (
                ("gain", edited_list - later[later_block]),
                ("lose", later[later_block] - edited_list),
            ):
                if difference:
                    more = f" and {len(difference) - 1:,} more" if len(difference) > 1 else ""
                    notes.append(
                        f"Note: the {name.replace('_', ' ')} that are scheduled for block {later_block:,} "
                        f"{verb} 0x{with_checksum(min(difference).hex())}{more}"
                    )
    return notes


def withdrawals(
    change: Mapping[str, Any], at_block: int, upcoming: Sequence[Mapping[str, Any]]
) -> Iterator[str]:
    """Yield a note for each of the `upcoming` changes that `change`, at `at_block`, cancels."""
    fields = {"members": "members", "threshold": "threshold", "role_admins": "roleAdmins"}
    withdrawn = withdrawn_by(
        [name for name, field in fields.items() if change.get(field) is not None]
    )
    for scheduled in upcoming:
        names = [name.replace("_", " ") for name in withdrawn if fields[name] in scheduled]
        if names and (block := int(scheduled["atBlock"], 16)) > at_block:
            yield f"Note: this withdraws the {' and '.join(names)} that were scheduled for block {block:,}"


def _read_address_file(path: Path) -> str:
    """Return the text of the address file `path` without its `#` comments. Raises InvalidInput."""
    try:
        lines = (
            as_utf8(bounded.read_file(path, bounded.ADDRESS_LIST))
            .decode(errors="replace")
            .splitlines()
        )
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    return "\n".join(line.partition("#")[0] for line in lines)
