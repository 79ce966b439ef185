"""Set-code authorizations: accounts let a contract's code run as their own (EIP-7702).

They are applied before the transaction's first frame, and stay even if that frame fails. Invalid ones are skipped,
and so are those of an account that may not send. A delegation that it has already isn't followed.

An authorization is for one account, which its chain id selects. The cluster's chain id, or 0 for any chain, means
the authority's home account. The chain id of a shard key means the account with that key, which must exist and be the
one that the transaction sees.
"""

from typing import Final

from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.transaction import Authorization
from quarkparsec.limits import ACCOUNT_NONCE_MAX
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.permits import may_delegate
from quarkparsec.state.account import DELEGATION_PREFIX, delegate_of
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.types import ShardKey, home_key

EXISTING_AUTHORITY_REFUND: Final = 25_000 - 12_500
"""The intrinsic gas includes the price of a new account. It is refunded in part if the authority exists."""

_ZERO_ADDRESS: Final = bytes(20)
"""Delegating to the zero address ends the delegation."""


def apply_authorizations(world: World, authorizations: tuple[Authorization, ...]) -> None:
    """Set or clear the delegations, in order."""
    for authorization in authorizations:
        _apply(world, authorization)


def _apply(world: World, authorization: Authorization) -> None:
    journal = world.journal
    cluster, named_key = split_chain_id(authorization.chain_id, world.block.chain_id)
    if cluster not in (0, world.block.chain_id):
        return
    if authorization.nonce >= ACCOUNT_NONCE_MAX:
        return
    authority = authorization.authority()
    if authority is None or not may_delegate(journal, world.block, authority):
        return
    journal.make_warm(authority)
    entry = journal.entry(authority)
    if not _is_authorized_account(journal, entry, named_key):
        return
    if entry.has_code and delegate_of(journal.code(authority)) is None:
        return
    if entry.nonce != authorization.nonce:
        return
    if entry.exists:
        world.refund += EXISTING_AUTHORITY_REFUND
    delegate = authorization.recipient
    journal.set_code(authority, b"" if delegate == _ZERO_ADDRESS else DELEGATION_PREFIX + delegate)
    journal.set_nonce(authority, entry.nonce + 1)


def _is_authorized_account(journal: Journal, entry: Entry, named_key: ShardKey | None) -> bool:
    """Return whether `entry`, the account that the transaction sees, is the account that an authorization with
    `named_key` is for.
    """
    if named_key is not None:
        return entry.exists and entry.shard_key == named_key
    key = entry.shard_key if entry.exists else journal.key_of_new(entry.recipient)
    return key == home_key(entry.recipient)
