"""Finds the shard where an account lives, by following what shards say about it.

A shard lends the account if that lives there. Otherwise it has a reference, or knows nothing (`visibility`):

    any shard ── knows nothing ──▶ the account's home ── has a reference ──▶ the contract's shard

Turns, calls and development chains walk the whole way at once. A transaction in a batch takes one step for each run.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from quarkparsec.state.account import Account
from quarkparsec.state.copies import account_of
from quarkparsec.types import Recipient, ShardKey, home_key
from quarkparsec.wire.borrowing import EntryCopy


class Found(NamedTuple):
    """The last answer on the way: the account, unless a shard couldn't be asked or the way goes in a circle."""

    shard_key: ShardKey
    copy: EntryCopy


def next_key(recipient: Recipient, reference: Account | None) -> ShardKey:
    """Where to ask for an account that doesn't live in some shard, which may have a reference to it."""
    return reference.shard_key if reference else home_key(recipient)


def resolve(
    recipient: Recipient, shard_key: ShardKey, ask: Callable[[ShardKey], EntryCopy | None]
) -> Found | None:
    """Look for an account, beginning under a key. `ask` gives None for a shard that can't be asked."""
    found, asked = None, []
    while shard_key not in asked and (copy := ask(shard_key)) is not None:
        found = Found(shard_key, copy)
        if not copy.is_reference:
            break
        asked.append(shard_key)
        shard_key = next_key(recipient, account_of(copy))
    return found
