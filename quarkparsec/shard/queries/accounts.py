"""Queries about accounts: balance and nonce, code, storage, proofs."""

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import PrunedHistory, Rejected
from quarkparsec.limits import LENT_AT_ONCE_MAX, LENT_CODE_BYTES_MAX
from quarkparsec.runners.block_context import STUB
from quarkparsec.shard.queries.query import AccountQuery, KeyQuery, ShardQuery
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.paging import lend_page
from quarkparsec.state.proof import Proof
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.state.view import ShardView, StateView
from quarkparsec.state.visibility import seen_under
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Address,
    Epoch,
    Hash32,
    Nonce,
    Recipient,
    ShardKey,
    Slot,
)
from quarkparsec.wire.borrowing import EntryCopy, Page

PROOF_LIGHT_SLOTS_MAX: Final = 32
"""The most slots that are proved without a worker thread. They take about a millisecond."""

PROOF_LIGHT_CHANGES_BYTES_MAX: Final = 2**10
"""The most bytes of later changes that a proof undoes without a worker thread. They take a few milliseconds."""

READ_ACCOUNTS_MAX: Final = 200
"""The most accounts in one `ReadAccounts`. Each takes two seeks, during which the slave's shards are blocked."""

SentProof = tuple[bytes, list[bytes], list[tuple[bytes, list[bytes]]]]
"""The encoded account (b"" if there is none), its proof, and the word and the proof of each slot."""

SentAccountInfo = tuple[bytes, int]
"""A balance, as big-endian bytes, and a nonce."""


class AccountInfo(Struct, frozen=True, gc=False):
    """The balance and the nonce of an account."""

    balance: int
    nonce: int


def info_of(account: Account | None) -> AccountInfo:
    """Return the balance and the nonce of `account`; zeros if it is None."""
    return AccountInfo(0, 0) if account is None else AccountInfo(account.balance, account.nonce)


class StateQuery[Sent, Result](KeyQuery[Sent, Result], frozen=True):
    """A query about the state after an epoch."""

    epoch: Epoch

    @property
    def since(self) -> Epoch:
        return self.epoch

    @property
    def as_of(self) -> Epoch:
        return self.epoch

    def seen(self, view: StateView) -> Account | None:
        """Return the account in `view` as it appears under the query's key; None if it is absent or hidden there."""
        account = view.account(self.recipient, self.key)
        return None if account is None else seen_under(self.key, account, view.code)


class ReadAccount(StateQuery[bytes | None, Account | None], frozen=True):
    """Read an account; None if it doesn't exist."""

    def handle(self, shard: Shard) -> bytes | None:
        account = self.seen(shard.view(self.epoch))
        return None if account is None else account.encode()

    def read(self, sent: bytes | None) -> Account | None:
        return None if sent is None else Account.decode(sent)


class EntriesQuery[Sent, Result](ShardQuery[Sent, Result], frozen=True):
    """A query about some entries of one shard after an epoch."""

    epoch: Epoch
    recipients: Sequence[Recipient]

    @property
    def since(self) -> Epoch:
        return self.epoch


class ReadAccounts(EntriesQuery[list[bytes], list[Account | None]], frozen=True):
    """Read one shard's entries for `recipients`, whether it owns them or not; None where it has no entry."""

    def handle(self, shard: Shard) -> list[bytes]:
        accounts = map(shard.view(self.epoch).account, self.recipients)
        return [b"" if account is None else account.encode() for account in accounts]

    def read(self, sent: list[bytes]) -> list[Account | None]:
        return [Account.decode(encoded) if encoded else None for encoded in sent]


class ReadAccountInfos(
    EntriesQuery[list[SentAccountInfo | None], list[AccountInfo | None]],
    frozen=True,
    tag="ReadPursesAtHome",
):
    """Read the balances and nonces of accounts in one shard; None for contracts that live elsewhere.

    Only gateways of release 0.11.0 ask this.
    """

    def handle(self, shard: Shard) -> list[SentAccountInfo | None]:
        view = shard.view(self.epoch)
        return [
            _sent_account_info(account)
            if account is None or view.place.owns(account.shard_key)
            else None
            for account in map(view.account, self.recipients)
        ]

    def read(self, sent: list[SentAccountInfo | None]) -> list[AccountInfo | None]:
        return [None if info is None else _read_account_info(info) for info in sent]


def _sent_account_info(account: Account | None) -> SentAccountInfo:
    return (b"", 0) if account is None else (scalar_bytes(account.balance), account.nonce)


def _read_account_info(sent: SentAccountInfo) -> AccountInfo:
    balance, nonce = sent
    return AccountInfo(int.from_bytes(balance, "big"), nonce)


class ReadCode(StateQuery[bytes, bytes], frozen=True):
    """Read the code of an account, as contracts with the query's key see it; b"" if it has none."""

    def handle(self, shard: Shard) -> bytes:
        view = shard.view(self.epoch)
        account = self.seen(view)
        if account is None or not account.has_code:
            return b""
        is_foreign = self.key not in (None, account.shard_key)
        if is_foreign and not shard.shows_code_to_all(self.recipient):
            return STUB
        return view.code(account.code_hash)

    def read(self, sent: bytes) -> bytes:
        return sent


class ReadStorage(StateQuery[list[bytes], Sequence[int]], frozen=True):
    """Read the words in `slots` of an account. Returns [] for a spread contract, whose partitions hold its words."""

    slots: tuple[Slot, ...]

    def handle(self, shard: Shard) -> list[bytes]:
        view = shard.view(self.epoch)
        account = self.seen(view)
        if account is not None and account.spread is Spread.STORAGE:
            return []
        if account is None or account.storage_root == EMPTY_TRIE_ROOT:
            return [b""] * len(self.slots)
        holder = view.holder(self.recipient, self.key)
        return [scalar_bytes(view.storage(holder, slot)) for slot in self.slots]

    def read(self, sent: list[bytes]) -> Sequence[int]:
        return [int.from_bytes(word, "big") for word in sent]


class Lend(AccountQuery[EntryCopy, EntryCopy], frozen=True):
    """Read one shard's entry of an account, in the form in which a transaction of another shard would borrow it."""

    shard_key: ShardKey
    """The query goes to the shard that owns this key."""
    epoch: Epoch
    slots: tuple[Slot, ...] = ()
    with_code: bool = False

    @property
    def place(self) -> ShardKey:
        return self.shard_key

    @property
    def since(self) -> Epoch:
        return self.epoch

    def handle(self, shard: Shard) -> EntryCopy:
        return self.lent_by(shard.view(self.epoch))

    def lent_by(self, view: ShardView) -> EntryCopy:
        """Answer this query from `view`."""
        address = Address(self.recipient, self.shard_key)
        return ShardReader(view, view.place).lend(address, self.slots, with_code=self.with_code)

    def read(self, sent: EntryCopy) -> EntryCopy:
        return sent


class LendMany(ShardQuery[list[EntryCopy], list[EntryCopy]], frozen=True):
    """Answer several `Lend`s of one shard: at least the first, and more until the code reaches its size limit."""

    wanted: list[Lend]
    page: Page | None = None
    """Words of the same epoch, whose copies follow if all of `wanted` are answered. Release 0.11.0 ignores it."""

    @property
    def since(self) -> Epoch:
        return max((lend.epoch for lend in self.wanted), default=Epoch(0))

    def handle(self, shard: Shard) -> list[EntryCopy]:
        paged = self.page.count if self.page else 0
        if paged + sum(len(lend.slots) or 1 for lend in self.wanted) > LENT_AT_ONCE_MAX:
            raise Rejected(f"a shard lends at most {LENT_AT_ONCE_MAX} entries at once")
        views = {epoch: shard.view(epoch) for epoch in {lend.epoch for lend in self.wanted}}
        copies: list[EntryCopy] = []
        code_bytes = 0
        for lend in self.wanted:
            copies.append(lend.lent_by(views[lend.epoch]))
            code_bytes += len(copies[-1].code)
            if code_bytes >= LENT_CODE_BYTES_MAX:
                return copies
        if self.page is not None:
            view = views.get(self.since) or shard.view(self.since)
            copies += lend_page(ShardReader(view, view.place), view.page_words(self.page))
        return copies

    def read(self, sent: list[EntryCopy]) -> list[EntryCopy]:
        return sent


class ReadWords(ShardQuery[list[bytes], list[int]], frozen=True):
    """Read words by recipient ‖ slot, without their accounts. Only slaves of release 0.11.0 ask this."""

    epoch: Epoch
    keys: list[bytes]

    @property
    def since(self) -> Epoch:
        return self.epoch

    def handle(self, shard: Shard) -> list[bytes]:
        if len(self.keys) > LENT_AT_ONCE_MAX:
            raise Rejected(f"a shard lends at most {LENT_AT_ONCE_MAX} entries at once")
        storage = shard.view(self.epoch).storage
        return [
            scalar_bytes(storage(Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])))
            for key in self.keys
        ]

    def read(self, sent: list[bytes]) -> list[int]:
        return list(map(int.from_bytes, sent))


class ReadChangedKeys(ShardQuery[list[bytes] | None, list[bytes] | None], frozen=True):
    """The question of a sandbox of release 0.11.0 which of its cached rows have changed. None means all."""

    after: Epoch
    until: Epoch

    def handle(self, shard: Shard) -> list[bytes] | None:
        return None

    def read(self, sent: list[bytes] | None) -> list[bytes] | None:
        return sent


class ReadPendingNonce(KeyQuery[int, Nonce], frozen=True, kw_only=True):
    """Read an account's next nonce, counting its pending transactions in the txpool."""

    head: int = 0
    """The gateway's latest block. A leader that hasn't applied it may not know that a nonce has been used."""

    @property
    def since(self) -> Epoch:
        return Epoch(self.head)

    @property
    def reads_pool(self) -> bool:
        return True

    def handle(self, shard: Shard) -> int:
        pending = shard.pending_nonce(self.recipient)
        if pending is not None:
            return pending
        account = shard.view().account(self.recipient)
        return account.nonce if account else 0

    def read(self, sent: int) -> Nonce:
        return Nonce(sent)


class Prove(KeyQuery[SentProof, Proof], frozen=True):
    """Prove an account and some of its slots against the state root of its shard after an epoch."""

    slots: tuple[Slot, ...]
    epoch: Epoch | None = None
    """The epoch whose state is proved; None for the shard's last block."""

    @property
    def since(self) -> Epoch:
        return self.epoch or Epoch(0)

    @property
    def as_of(self) -> Epoch | None:
        return self.epoch

    def is_heavy(self, shard: Shard) -> bool:
        if len(self.slots) > PROOF_LIGHT_SLOTS_MAX:
            return True
        return self.epoch is not None and shard.changes_exceed(
            self.epoch, PROOF_LIGHT_CHANGES_BYTES_MAX
        )

    def proof_of(self, shard: Shard) -> Proof:
        """Build the proof, whichever shard key the account has."""
        return shard.prove(self.recipient, self.slots, self.epoch)

    def handle(self, shard: Shard) -> SentProof:
        proof = self.proof_of(shard)
        account = proof.account
        if account is not None and seen_under(self.key, account, shard.view().code) != account:
            raise Rejected(
                f"nothing to prove under key {self.key:#010x}: "
                f"0x{self.recipient.hex()} has key {account.shard_key:#010x} in its shard"
            )
        slots = [(scalar_bytes(word), nodes) for word, nodes in proof.slots]
        return b"" if account is None else account.encode(), proof.nodes, slots

    def read(self, sent: SentProof) -> Proof:
        account, nodes, slots = sent
        words = [(int.from_bytes(word, "big"), proof) for word, proof in slots]
        return Proof(Account.decode(account) if account else None, nodes, words)


class ProveBeforeSplit(Prove, frozen=True, kw_only=True):
    """Prove an account at an epoch before a split.

    The new half lacks the headers of that time, so it gets `roots`.
    """

    roots: tuple[Hash32, ...]
    """The state roots of all shards after that epoch."""

    def proof_of(self, shard: Shard) -> Proof:
        return shard.prove(self.recipient, self.slots, self.epoch, self.roots)


class FindNonce(StateQuery[int | None, Epoch | None], frozen=True):
    """Find by binary search the epoch in which an account used `nonce`; None if it hadn't used it by `epoch`.

    Raises PrunedHistory.
    """

    nonce: int

    def handle(self, shard: Shard) -> int | None:
        def nonce_after(epoch: int) -> int:
            account = shard.view(Epoch(epoch)).account(self.recipient)
            return account.nonce if account else 0

        kept = range(shard.oldest_state(), self.epoch + 1)
        index = bisect_right(kept, self.nonce, key=nonce_after)
        if index == 0 and kept.start:
            raise PrunedHistory(f"the states before block {kept.start} are no longer kept")
        return kept[index] if 0 < index < len(kept) else None

    def read(self, sent: int | None) -> Epoch | None:
        return None if sent is None else Epoch(sent)
