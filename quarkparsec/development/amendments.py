"""State edits by the user, such as `anvil_setBalance`. As in hardhat's node, they don't mine a block.

An *amendment* is stored with the block that was the head when it was made, and overlays every read of the state after
that block. The stored state and its root don't change: the next block includes the amendment as an intervention
(`chain.legs`), so an audit can replay the chain.
"""

from collections.abc import Iterable, Iterator

import msgspec

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import Corrupt, malformed_as
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.root.store import AMENDMENT
from quarkparsec.state.account import UNSEALED_ROOT, Account
from quarkparsec.state.place import Place
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.tables import account_key, code_key, storage_key
from quarkparsec.types import Address, Nonce, ShardKey, Wei
from quarkparsec.wire.borrowing import EntryCopy
from quarkparsec.wire.development import AccountChange


class Amendment(msgspec.Struct, frozen=True, array_like=True):
    """The new value of one shard's entry for an account."""

    shard_key: ShardKey
    """Any shard key that the entry's shard owns."""
    copy: EntryCopy


def amended(shard: ShardReader, change: AccountChange) -> EntryCopy:
    """Return the entry in `shard` with `change` applied. A forwarding pointer takes only the new code."""
    recipient, shard_key = change.recipient, change.shard_key
    held = shard.lend(Address(recipient, shard_key), (), with_code=False)
    if held.account:
        account = Account.decode(held.account)
    else:
        account = Account(Nonce(0), Wei(0), EMPTY_TRIE_ROOT, EMPTY_HASH, shard_key)
    if change.code is not None:
        account = account._replace(code_hash=keccak(change.code))
    if held.is_reference and held.account:
        return EntryCopy(recipient, account.encode(), code=change.code or b"")
    if change.balance is not None:
        account = account._replace(balance=Wei(int.from_bytes(change.balance, "big")))
    if change.nonce is not None:  # never lowered, or a transaction could be mined twice
        account = account._replace(nonce=Nonce(max(account.nonce, change.nonce)))
    if change.words and account.storage_root == EMPTY_TRIE_ROOT:
        account = account._replace(storage_root=UNSEALED_ROOT)
    return EntryCopy(recipient, account.encode(), slots=change.words, code=change.code or b"")


def flat_rows(amendments: Iterable[Amendment], place: Place) -> WriteBatch:
    """Return the rows with which `amendments` overlay the stored state of the shard at `place`."""
    rows: WriteBatch = {}
    for copy in (amendment.copy for amendment in amendments if place.owns(amendment.shard_key)):
        rows[account_key(copy.recipient)] = copy.account
        rows |= {storage_key(copy.recipient, slot): word or None for slot, word in copy.slots}
        if copy.code:
            rows[code_key(keccak(copy.code))] = copy.code
    return rows


def read_amendments(root: Reader, epoch: int) -> list[Amendment]:
    """Read the amendments that were made after block `epoch`, in order. Raises Corrupt."""
    rows = root.scan(_key(epoch, 0), _key(epoch + 1, 0))
    with malformed_as(Corrupt, f"a change of an account after block {epoch} is malformed"):
        return [msgspec.msgpack.decode(row, type=Amendment) for _, row in rows]


def amendment_rows(epoch: int, first: int, amendments: Iterable[Amendment]) -> WriteBatch:
    """Build the batch that stores `amendments` after block `epoch`, numbered from `first`."""
    numbered = enumerate(amendments, first)
    return {_key(epoch, index): msgspec.msgpack.encode(amendment) for index, amendment in numbered}


def later_amendment_keys(root: Reader, epoch: int, kept: int) -> Iterator[bytes]:
    """Return the keys of all amendments after the first `kept` of block `epoch`, including those of later blocks."""
    return (key for key, _ in root.scan(_key(epoch, kept), prefix_stop(AMENDMENT)))


def _key(epoch: int, index: int) -> bytes:
    return AMENDMENT + epoch.to_bytes(8, "big") + index.to_bytes(4, "big")
