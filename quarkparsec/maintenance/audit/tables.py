"""Do a shard's flat tables, as of an epoch, give the state root? They also hold the money.

The tries are rebuilt from the flat tables alone, storage before accounts, and compared with the roots in the accounts
and the header. At the shard's head, the stored trie nodes must be exactly the rebuilt ones: none missing, different
or left over. That takes memory for all accounts. So the head is first compared with its stored tries in a single
pass (`trie.checking`), and only rebuilt if there is a difference to describe.

Entries that a split leaves behind stay until they are swept, with everything that belongs to them. Up to the sweep's
cursor, entries must look as they are seen from here; after it, they may still be whole. Storage that is listed as
garbage belongs to nothing any more, however much of it is left. Swept storage has no history, so the past can be read
only back to the end of the last sweep.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import groupby
from typing import Final

from quarkparsec.chain.block import SWEPT, RootBlock
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import ReportFinding
from quarkparsec.primitives.store import Reader, prefix_stop
from quarkparsec.root.store import RootStore
from quarkparsec.state.account import Account, plain_user
from quarkparsec.state.history import changed_lists, table_as_of
from quarkparsec.state.place import Place
from quarkparsec.state.stored import (
    decode_account,
    decode_flat_keys,
    read_code,
    read_head,
    read_oldest,
    read_place,
    read_sweep,
)
from quarkparsec.state.tables import (
    ACCOUNT,
    ACCOUNT_NODE,
    CHANGED,
    CODE,
    DIFF,
    EPOCH_BYTES,
    GARBAGE_STORAGE,
    STORAGE,
    STORAGE_NODE,
    code_key,
    decode_epoch,
    diff_keys,
    storage_node_prefix,
)
from quarkparsec.state.visibility import seen_in
from quarkparsec.trie.building import Visit, rebuild
from quarkparsec.trie.checking import pair_hash, sum_of_leaves
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES, Epoch, Hash32, Recipient, ShardId, Wei

_SLOT_START: Final = len(STORAGE) + RECIPIENT_BYTES


def is_shown(reader: Reader, shard_id: ShardId, root: RootBlock) -> bool:
    """Whether the tables still show the state of a shard as of `root`. Raises Corrupt."""
    if root.number < read_oldest(reader) or root.shard_count != read_place(reader).shard_count:
        return False
    summary = root.summaries[shard_id]
    return summary.sweep == SWEPT or summary.shard_header().number == read_head(reader).epoch


def oldest_shown(chain: RootStore, shards: Mapping[ShardId, Reader]) -> Epoch:
    """The oldest root block whose state all shards show. They then show all later ones. Raises Corrupt."""

    def are_shown(number: int) -> bool:
        root = chain.require(number)
        return all(is_shown(reader, shard_id, root) for shard_id, reader in shards.items())

    numbers = range(chain.oldest(), chain.head_number())
    return Epoch(numbers.start + bisect_left(numbers, True, key=are_shown))


def check_codes_and_diffs(reader: Reader, epoch: Epoch, report: ReportFinding) -> None:
    """Check what reads use, but a rebuilt state doesn't: codes without an account, and the diffs after an epoch."""
    for key, code in reader.scan(CODE, prefix_stop(CODE)):
        if key != code_key(keccak(code)):
            report(f"the code {key[len(CODE) :].hex()} has another hash")
    after = max(epoch, read_oldest(reader))
    listed = sum(
        reader.get(diff) is not None
        for key, keys in changed_lists(reader, after, max(after, read_head(reader).epoch))
        if len(key) == len(CHANGED) + EPOCH_BYTES
        for diff in diff_keys(set(decode_flat_keys(keys)), decode_epoch(key[-EPOCH_BYTES:]))
    )
    stored = 0
    for key, _ in reader.scan(DIFF, prefix_stop(DIFF)):
        flat_bytes = _SLOT_START + SLOT_BYTES * key.startswith(DIFF + STORAGE)
        is_malformed = len(key) != len(DIFF) + flat_bytes + EPOCH_BYTES
        stored += is_malformed + (decode_epoch(key[-EPOCH_BYTES:]) > after)
    if stored != listed:
        report(f"the history after block {after} has diffs that belong to no block")


class TableAudit:
    """The tables of one shard as they were after `epoch`, swept up to `sweep`."""

    def __init__(
        self, reader: Reader, place: Place, epoch: Epoch, sweep: bytes, report: ReportFinding
    ) -> None:
        self._place: Final = place
        self._reader: Final = reader
        self._epoch: Final = epoch
        self._sweep: Final = sweep
        self._report = report
        self._is_head: Final = epoch >= read_head(reader).epoch
        self._garbage: Final = set(_listed(reader))
        """Recipients whose storage no longer counts, whatever is left of it."""
        self._nodes = self._balances = 0
        self._codes: Final[set[Hash32]] = set()
        """The codes that were checked."""

    def check(self, state_root: Hash32) -> Wei:
        """Note every difference from what `state_root` commits to. Returns the sum of all own balances."""
        self._check_marks()
        if self._is_head and self._fits_stored_tries(state_root):
            return Wei(self._balances)
        self._balances = 0
        storage_roots = dict(self._storage_roots())
        leaves = list(self._leaves(storage_roots))
        for recipient in storage_roots:
            self._report(f"{recipient.hex()} has storage but no account")
        root = rebuild(leaves, self._visit(ACCOUNT_NODE))
        if root != state_root:
            self._report(f"the accounts give state root {root.hex()}, not {state_root.hex()}")
        if self._is_head:
            self._check_node_count()
        return Wei(self._balances)

    def _fits_stored_tries(self, state_root: Hash32) -> bool:
        """Whether the head has no fault at all."""
        quiet: list[str] = []
        report, self._report = self._report, quiet.append
        try:
            total = self._sum_of_accounts()
        finally:
            self._report = report
            self._codes.clear()
        nodes = self._reader.scan(ACCOUNT_NODE, prefix_stop(ACCOUNT_NODE))
        paths = ((key[len(ACCOUNT_NODE) :], encoded) for key, encoded in nodes)
        return not quiet and total is not None and total == sum_of_leaves(state_root, paths)

    def _sum_of_accounts(self) -> int | None:
        """The multiset hash of the accounts; None if the storage of one doesn't fit. Three tables go side by side."""
        words, nodes = self._by_recipient(STORAGE), self._by_recipient(STORAGE_NODE)
        total, owns = 0, self._place.owns
        for key, encoded in self._reader.scan(ACCOUNT, prefix_stop(ACCOUNT)):
            recipient = Recipient(key[len(ACCOUNT) :])
            total += pair_hash(keccak(recipient), encoded)
            user = plain_user(encoded)
            if user is not None and owns(user[1]):
                self._balances += user[0]
                continue
            account = decode_account(encoded)
            self._balances += account.balance if owns(account.shard_key) else 0
            self._check_swept(recipient, account)
            self._check_code(recipient, account)
            if account.storage_root != EMPTY_TRIE_ROOT:
                (stored_under, slots), (holder, trie) = (
                    next(words, (b"", ())),
                    next(nodes, (b"", ())),
                )
                held = sum(
                    pair_hash(keccak(slot[_SLOT_START:]), rlp.encode_bytes(word))
                    for slot, word in slots
                )
                paths = ((path[_SLOT_START:], node) for path, node in trie)
                if (stored_under, holder, held) != (
                    recipient,
                    recipient,
                    sum_of_leaves(account.storage_root, paths),
                ):
                    return None
        return None if next(words, None) or next(nodes, None) else total

    def _by_recipient(
        self, table: bytes
    ) -> Iterator[tuple[Recipient, Iterator[tuple[bytes, bytes]]]]:
        groups = groupby(self._reader.scan(table, prefix_stop(table)), key=_recipient_of)
        return (group for group in groups if group[0] not in self._garbage)

    def _check_marks(self) -> None:
        if read_place(self._reader) != self._place:
            self._report("the database belongs to another shard")
        if self._is_head and read_sweep(self._reader) != self._sweep:
            self._report("the database's sweep isn't the one in the root block")

    def _rows(self, table: bytes) -> Iterator[tuple[bytes, bytes]]:
        """A shard reads its head without the history, so a false diff must not hide a false row."""
        if self._is_head:
            return self._reader.scan(table, prefix_stop(table))
        return table_as_of(self._reader, table, self._epoch)

    def _storage_roots(self) -> Iterator[tuple[Recipient, Hash32]]:
        rows = self._rows(STORAGE)
        for recipient, slots in groupby(rows, key=_recipient_of):
            if recipient in self._garbage:
                continue
            leaves = ((keccak(key[_SLOT_START:]), rlp.encode_bytes(word)) for key, word in slots)
            yield recipient, rebuild(leaves, self._visit(storage_node_prefix(recipient)))

    def _leaves(self, storage_roots: dict[Recipient, Hash32]) -> Iterator[tuple[bytes, bytes]]:
        """The account trie's leaves. Removes from `storage_roots` those that have an account."""
        for key, encoded in self._rows(ACCOUNT):
            recipient = _recipient_of((key, encoded))
            account = decode_account(encoded)
            self._balances += account.balance if self._place.owns(account.shard_key) else 0
            self._check_swept(recipient, account)
            storage_root = storage_roots.pop(recipient, EMPTY_TRIE_ROOT)
            is_discarded = recipient in self._garbage and not self._place.owns(account.shard_key)
            if account.storage_root != storage_root and not is_discarded:
                self._report(
                    f"the slots of {recipient.hex()} give storage root {storage_root.hex()}, "
                    f"not {account.storage_root.hex()}"
                )
            self._check_code(recipient, account)
            yield keccak(recipient), encoded

    def _check_swept(self, recipient: Recipient, account: Account) -> None:
        if self._sweep != SWEPT and recipient >= self._sweep:
            return
        if seen_in(self._place, account, partial(read_code, self._reader)) != account:
            self._report(f"{recipient.hex()} belongs to the other half, but wasn't swept")

    def _check_code(self, recipient: Recipient, account: Account) -> None:
        if not account.has_code or account.code_hash in self._codes:
            return
        self._codes.add(account.code_hash)
        if keccak(read_code(self._reader, account.code_hash)) != account.code_hash:
            self._report(f"the code of {recipient.hex()} has another hash")

    def _visit(self, prefix: bytes) -> Visit:
        """Compares the nodes of a trie with the stored ones. Only those of the head are stored."""

        def visit(path: bytes, encoded: bytes) -> None:
            self._nodes += 1
            if self._is_head and self._reader.get(prefix + path) != encoded:
                self._report(f"the trie node at {(prefix + path).hex()} is missing or different")

        return visit

    def _check_node_count(self) -> None:
        stored = sum(
            1
            for table in (ACCOUNT_NODE, STORAGE_NODE)
            for row in self._reader.scan(table, prefix_stop(table))
            if table == ACCOUNT_NODE or _recipient_of(row) not in self._garbage
        )
        if stored > self._nodes:
            self._report(f"{stored - self._nodes} stored trie nodes belong to no trie")


def _listed(reader: Reader) -> Iterator[Recipient]:
    for key, _ in reader.scan(GARBAGE_STORAGE, prefix_stop(GARBAGE_STORAGE)):
        yield Recipient(key[len(GARBAGE_STORAGE) :])


def _recipient_of(row: tuple[bytes, bytes]) -> Recipient:
    """The recipient of a row. Its key is the table's letter, the recipient, and for storage the slot."""
    return Recipient(row[0][len(ACCOUNT) : len(ACCOUNT) + RECIPIENT_BYTES])
