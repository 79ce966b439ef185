"""Checks a shard's flat tables, as of an epoch, against the state root, and sums their balances.

The tries are rebuilt from the flat tables alone, storage before accounts, and compared with the roots in the accounts
and the header. At the shard's head, the stored trie nodes must be exactly the rebuilt ones: none missing, different
or left over. That takes memory for all accounts. So the head is first compared with its stored tries in a single pass
(`trie.checking`), and only rebuilt if there is a difference to describe.

The other half's entries stay after a split, with all their data, until garbage collection (the *sweep*) reaches them.
Before the sweep's cursor, they must have their reduced form; after it, they may still be complete. Storage that is
listed as garbage is ignored, however much of it is left. Collected storage has no history, so past states can be read
only back to the end of the last sweep.
"""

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


def has_state_at(reader: Reader, shard_id: ShardId, root: RootBlock) -> bool:
    """Return whether the database `reader` can still give the state of `shard_id` as of `root`. Raises Corrupt.

    It can't if that state is pruned, or the shard was split since. During the garbage collection after a split, only
    the shard's latest state can be read.
    """
    if root.number < read_oldest(reader) or root.shard_count != read_place(reader).shard_count:
        return False
    summary = root.summaries[shard_id]
    return summary.sweep == SWEPT or summary.shard_header().number == read_head(reader).epoch


def oldest_readable_state(chain: RootStore, shards: Mapping[ShardId, Reader]) -> Epoch:
    """Return the oldest root block whose state all `shards` keep. They keep all later ones, too. Raises Corrupt."""

    def all_have_state(number: int) -> bool:
        root = chain.require(number)
        return all(has_state_at(reader, shard_id, root) for shard_id, reader in shards.items())

    numbers = range(chain.oldest(), chain.head_number())
    return Epoch(numbers.start + bisect_left(numbers, True, key=all_have_state))


def check_codes_and_diffs(reader: Reader, epoch: Epoch, report: ReportFinding) -> None:
    """Check the rows that reads use but no state root covers: contract codes, and the state history after `epoch`.

    Each code must match its hash, and each stored diff must be listed among the changes of a block.
    """
    for key, code in reader.scan(CODE, prefix_stop(CODE)):
        if key != code_key(keccak(code)):
            report(f"the code {key[len(CODE) :].hex()} doesn't match its hash")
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
    """The audit of one shard's tables as of `epoch`. `sweep` is the cursor of its garbage collection then."""

    def __init__(
        self, reader: Reader, place: Place, epoch: Epoch, sweep: bytes, report: ReportFinding
    ) -> None:
        self._place: Final = place
        self._reader: Final = reader
        self._epoch: Final = epoch
        self._sweep: Final = sweep
        self._report = report
        self._is_head: Final = epoch >= read_head(reader).epoch
        self._garbage: Final = set(_garbage_recipients(reader))
        """The recipients whose storage is listed for deletion. What is left of it is ignored."""
        self._nodes = self._balances = 0
        self._codes: Final[set[Hash32]] = set()
        """The hashes of the codes that have been checked."""

    def check(self, state_root: Hash32) -> Wei:
        """Report every difference from what `state_root` commits to. Return the sum of the shard's own balances."""
        self._check_metadata()
        if self._is_head and self._matches_stored_tries(state_root):
            return Wei(self._balances)
        self._balances = 0
        storage_roots = dict(self._storage_roots())
        leaves = list(self._leaves(storage_roots))
        for recipient in storage_roots:
            self._report(f"{recipient.hex()} has storage but no account")
        root = rebuild(leaves, self._node_checker(ACCOUNT_NODE))
        if root != state_root:
            self._report(f"the accounts give state root {root.hex()}, not {state_root.hex()}")
        if self._is_head:
            self._check_node_count()
        return Wei(self._balances)

    def _matches_stored_tries(self, state_root: Hash32) -> bool:
        """Return whether the head passes all checks against its stored tries, in one pass that reports nothing."""
        errors: list[str] = []
        report, self._report = self._report, errors.append
        try:
            total = self._sum_of_accounts()
        finally:
            self._report = report
            self._codes.clear()
        nodes = self._reader.scan(ACCOUNT_NODE, prefix_stop(ACCOUNT_NODE))
        paths = ((key[len(ACCOUNT_NODE) :], encoded) for key, encoded in nodes)
        return not errors and total is not None and total == sum_of_leaves(state_root, paths)

    def _sum_of_accounts(self) -> int | None:
        """Return the multiset hash of all accounts, or None if some storage doesn't match its stored trie.

        This is a merge join of the accounts, the storage words and the storage trie nodes. It also sums the balances.
        """
        words, nodes = self._by_recipient(STORAGE), self._by_recipient(STORAGE_NODE)
        total, owns = 0, self._place.owns
        for key, encoded in self._reader.scan(ACCOUNT, prefix_stop(ACCOUNT)):
            recipient = Recipient(key[len(ACCOUNT) :])
            total += pair_hash(keccak(recipient), encoded)
            if (user := plain_user(encoded)) is not None:
                balance, shard_key = user
                if owns(shard_key):
                    self._balances += balance
                    continue
            account = decode_account(encoded)
            self._balances += account.balance if owns(account.shard_key) else 0
            self._check_collected(recipient, account)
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
        """Yield the rows of `table` grouped by recipient, without those that are listed as garbage."""
        groups = groupby(self._reader.scan(table, prefix_stop(table)), key=_recipient_of)
        return (group for group in groups if group[0] not in self._garbage)

    def _check_metadata(self) -> None:
        """Check the shard id, the shard count and the sweep cursor that the database records."""
        if read_place(self._reader) != self._place:
            self._report("the database belongs to another shard")
        if self._is_head and read_sweep(self._reader) != self._sweep:
            self._report("the database's sweep cursor doesn't match the root block")

    def _rows(self, table: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yield the rows of `table` as of the audited epoch.

        The latest state is read directly, and not through the history, so that a bad diff can't hide a bad row.
        """
        if self._is_head:
            return self._reader.scan(table, prefix_stop(table))
        return table_as_of(self._reader, table, self._epoch)

    def _storage_roots(self) -> Iterator[tuple[Recipient, Hash32]]:
        """Rebuild each account's storage trie from its words, and yield the roots."""
        rows = self._rows(STORAGE)
        for recipient, slots in groupby(rows, key=_recipient_of):
            if recipient in self._garbage:
                continue
            leaves = ((keccak(key[_SLOT_START:]), rlp.encode_bytes(word)) for key, word in slots)
            yield recipient, rebuild(leaves, self._node_checker(storage_node_prefix(recipient)))

    def _leaves(self, storage_roots: dict[Recipient, Hash32]) -> Iterator[tuple[bytes, bytes]]:
        """Check each account, and yield its leaf of the account trie. Remove its entry from `storage_roots`."""
        for key, encoded in self._rows(ACCOUNT):
            recipient = _recipient_of((key, encoded))
            account = decode_account(encoded)
            self._balances += account.balance if self._place.owns(account.shard_key) else 0
            self._check_collected(recipient, account)
            storage_root = storage_roots.pop(recipient, EMPTY_TRIE_ROOT)
            is_discarded = recipient in self._garbage and not self._place.owns(account.shard_key)
            if account.storage_root != storage_root and not is_discarded:
                self._report(
                    f"the slots of {recipient.hex()} give storage root {storage_root.hex()}, "
                    f"not {account.storage_root.hex()}"
                )
            self._check_code(recipient, account)
            yield keccak(recipient), encoded

    def _check_collected(self, recipient: Recipient, account: Account) -> None:
        """Report if a split gave `account` to another shard, but garbage collection has passed and left it."""
        if self._sweep != SWEPT and recipient >= self._sweep:
            return
        if seen_in(self._place, account, partial(read_code, self._reader)) != account:
            self._report(f"{recipient.hex()} belongs to the other half, but wasn't swept")

    def _check_code(self, recipient: Recipient, account: Account) -> None:
        if not account.has_code or account.code_hash in self._codes:
            return
        self._codes.add(account.code_hash)
        if keccak(read_code(self._reader, account.code_hash)) != account.code_hash:
            self._report(f"the code of {recipient.hex()} doesn't match its hash")

    def _node_checker(self, prefix: bytes) -> Visit:
        """Return a visitor that counts rebuilt nodes, and at the head compares each with the node under `prefix`."""

        def visit(path: bytes, encoded: bytes) -> None:
            self._nodes += 1
            if self._is_head and self._reader.get(prefix + path) != encoded:
                self._report(f"the trie node at {(prefix + path).hex()} is missing or different")

        return visit

    def _check_node_count(self) -> None:
        """Report if more trie nodes are stored than the rebuilt tries have."""
        stored = sum(
            1
            for table in (ACCOUNT_NODE, STORAGE_NODE)
            for row in self._reader.scan(table, prefix_stop(table))
            if table == ACCOUNT_NODE or _recipient_of(row) not in self._garbage
        )
        if stored > self._nodes:
            self._report(f"{stored - self._nodes} stored trie nodes belong to no trie")


def _garbage_recipients(reader: Reader) -> Iterator[Recipient]:
    for key, _ in reader.scan(GARBAGE_STORAGE, prefix_stop(GARBAGE_STORAGE)):
        yield Recipient(key[len(GARBAGE_STORAGE) :])


def _recipient_of(row: tuple[bytes, bytes]) -> Recipient:
    """Return the recipient in the key of `row`, which follows the table's one-byte prefix."""
    return Recipient(row[0][len(ACCOUNT) : len(ACCOUNT) + RECIPIENT_BYTES])
