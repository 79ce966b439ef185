"""Finds the shard where an account lives, by following forwarding pointers.

A shard lends the account if that lives there. Otherwise it has a forwarding pointer, or knows nothing (`visibility`):

    any shard ── knows nothing ──▶ the account's home ── has a forwarding pointer ──▶ the contract's shard

Escalated tickets, calls and development chains walk the whole way at once. A transaction in a batch takes one step
for each run.
"""

from collections.abc import Callable
from typing import NamedTuple

from quarkparsec.state.account import Account
from quarkparsec.state.copies import account_of
from quarkparsec.types import Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import EntryCopy


class Found(NamedTuple):
    """The last answer of a lookup: the account, unless a shard was unreachable or the forwarding pointers form a
    cycle.
    """

    shard_key: ShardKey
    copy: EntryCopy


def next_key(recipient: Recipient, reference: Account | None) -> ShardKey:
    """Return the shard key to query next: that of the forwarding pointer `reference`, or else the home key."""
    return reference.shard_key if reference else home_key(recipient)


def resolve(
    recipient: Recipient, shard_key: ShardKey, ask: Callable[[ShardKey], EntryCopy | None]
) -> Found | None:
    """Find the account of `recipient`: query the shard of `shard_key` with `ask`, and follow forwarding pointers
    until a shard has the account.

    Stop early at a cycle, or if `ask` returns None for an unreachable shard. Return the last answer, or None if there
    was none.
    """
    found, asked = None, []
    while shard_key not in asked and (copy := ask(shard_key)) is not None:
        found = Found(shard_key, copy)
        if not copy.is_reference:
            break
        asked.append(shard_key)
        shard_key = next_key(recipient, account_of(copy))
    return found
