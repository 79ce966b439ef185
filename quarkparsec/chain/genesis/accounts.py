"""The accounts of block 0.

A file may have a million. All of them are needed to make the first state of a shard. After that, a node only needs
their `AllocSummary`. So the summary is stored after the first start, and later starts read the accounts only if
something asks for them. A slave reads only the accounts of its own shards.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import cached_property
from io import BytesIO
from typing import Final

import msgspec

from quarkparsec.chain.genesis.values import (
    COMMENT,
    Fields,
    number_of,
    read_address,
    read_data,
    read_flag,
    read_number,
    read_word,
)
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.primitives.progress import Track, track_if_many, untracked
from quarkparsec.state.account import Spread, delegate_of
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import part_of
from quarkparsec.types import (
    ADDRESS_BYTES,
    RECIPIENT_BYTES,
    Address,
    Hash32,
    Recipient,
    ShardKey,
    Slot,
    Wei,
    home_key,
)

Entries = Mapping[Recipient, GenesisEntry]
"""Genesis accounts by recipient.

A user's account under another key than its home key is listed by its 24-byte address instead.
"""

Wanted = Callable[[ShardKey], bool]
"""Returns whether the accounts under a shard key are needed."""

ACCOUNT_FIELDS: Final = ("balance", "nonce", "code", "storage", "shard_key", "spread")

READING: Final = "reading genesis accounts"

_read_nonce: Final = number_of(64)
_read_key: Final = number_of(32)
_NO_STORAGE: Final = rlp.encode([])


class AllocSummary(msgspec.Struct, frozen=True):
    """The facts about the accounts that a node always needs."""

    digest: Hash32
    """A hash of all accounts. `Genesis.hash` covers it."""
    supply: Wei
    """The sum of all balances."""
    contracts: Mapping[Recipient, ShardKey]
    """The shard keys of the accounts with code."""


class Alloc:
    """The genesis accounts, loaded lazily, and their summary, which is always at hand."""

    def __init__(
        self,
        summary: AllocSummary,
        read: Callable[[], Entries],
        track: Track = untracked,
        read_some: Callable[[Wanted], Entries] | None = None,
    ) -> None:
        """Store the loaders: `read` loads all accounts, and `read_some` only what the wanted shard keys need."""
        self._read_some: Final = read_some
        self.summary: Final = summary
        self.track: Final = track
        """Shows the progress of all long work on these accounts."""
        self._read: Final = read

    @cached_property
    def entries(self) -> Entries:
        """Every account. Raises the errors of `read`."""
        return self._read()

    def only(self, wanted: Wanted) -> Alloc:
        """Return an `Alloc` that loads only the accounts that the `wanted` shard keys need.

        It reads them anew, and doesn't cache them in this object. Without `read_some`, this object is returned.
        """
        read_some = self._read_some
        return (
            self
            if read_some is None
            else Alloc(self.summary, lambda: read_some(wanted), self.track)
        )


def sum_up(entries: Entries, track: Track = untracked) -> Alloc:
    """Compute the summary of `entries`, and return both as an `Alloc`."""
    summary = AllocSummary(
        digest_of(entries, track),
        Wei(sum(entry.balance for entry in entries.values())),
        {
            name: entry.shard_key
            for name, entry in entries.items()
            if entry.code and len(name) == RECIPIENT_BYTES
        },
    )
    return Alloc(summary, lambda: entries, track)


def digest_of(entries: Entries, track: Track = untracked) -> Hash32:
    """Return a hash of the accounts in `entries` that doesn't depend on their order."""
    recipients = track_if_many(track, "hashing genesis accounts", sorted(entries))
    return keccak(_joined(_encode(recipient, entries[recipient]) for recipient in recipients))


def _joined(pieces: Iterable[bytes]) -> bytes:
    """Concatenate `pieces`. Unlike `bytes.join`, this doesn't hold all of them in memory at once."""
    with BytesIO() as whole:
        whole.writelines(pieces)
        return whole.getvalue()


def _encode(recipient: Recipient, entry: GenesisEntry) -> bytes:
    key, nonce, balance, code, storage, spread = entry
    return rlp.encode_sequence(
        (
            rlp.encode_bytes(recipient),
            rlp.encode_scalar(key),
            rlp.encode_scalar(nonce),
            rlp.encode_scalar(balance),
            rlp.encode_bytes(code),
            _encode_storage(storage) if storage else _NO_STORAGE,
            rlp.encode_scalar(spread) if spread else b"",
        )
    )


def _encode_storage(words: Mapping[Slot, int]) -> bytes:
    pairs = (rlp.encode_bytes(slot) + rlp.encode_scalar(words[slot]) for slot in sorted(words))
    return rlp.wrap_list(_joined(map(rlp.wrap_list, pairs)))


# --- reading


def read_alloc(alloc: Fields, track: Track) -> Entries:
    """Read the accounts of a file. Empty ones are left out: they don't exist (EIP-161). Raises InvalidInput."""
    names = track_if_many(track, READING, alloc.entries)
    return read_named_accounts(((alloc, name) for name in names), track)


def read_named_accounts(
    names: Iterable[tuple[Fields, str]], track: Track, wanted: Wanted | None = None
) -> Entries:
    """Parse the accounts in `names`: pairs of a part of `alloc` and an address in it. Raises InvalidInput.

    With `wanted`, the users and the slots of other shards are skipped, so the file must have been validated before.
    """
    entries: dict[Recipient, GenesisEntry] = {}
    empty: set[str] = set()
    no_storage: dict[Slot, int] = {}  # shared, because a million of them would take 64 MB
    for alloc, text in names:
        if text == COMMENT:
            continue
        recipient, key = address = alloc.key(text, read_long_address)
        account = alloc.inner(text).only(ACCOUNT_FIELDS)
        if (storage := _wanted_storage(account, address, track, wanted)) is None:
            continue
        entry = _read_account(account, key, 0, storage or no_storage)
        is_user = not entry.code or delegate_of(entry.code) is not None
        if account.get("spread", read_flag, False):
            if is_user:
                raise account.error("spread", "only a contract can be spread")
            entry = entry._replace(spread=Spread.STORAGE)
        if is_user and key != home_key(recipient):
            recipient = Recipient(Address(recipient, entry.shard_key).encode())
        if recipient in entries or text in empty:
            raise alloc.error(text, "this account appears twice")
        if entry.balance or entry.nonce or entry.code or entry.storage:
            entries[recipient] = entry
        else:
            empty.add(text)
    return entries


def read_long_address(text: str) -> Address:
    """Parse an address of 24 bytes, or one of 20 bytes, which gets its home key. Raises InvalidInput."""
    if len(text) >= 2 * ADDRESS_BYTES and len(encoded := read_data(text)) == ADDRESS_BYTES:
        return Address.decode(encoded)
    recipient = read_address(text)
    return Address(recipient, home_key(recipient))


def read_account(account: Fields, key: ShardKey, nonce: int = 0) -> GenesisEntry:
    """Parse the fields of one account. `key` and `nonce` are the defaults. Raises InvalidInput."""
    return _read_account(account, key, nonce, _read_storage(account, untracked))


def _read_account(
    account: Fields, key: ShardKey, nonce: int, storage: dict[Slot, int]
) -> GenesisEntry:
    return GenesisEntry(
        ShardKey(account.get("shard_key", _read_key, int(key))),
        account.get("nonce", _read_nonce, nonce),
        account.get("balance", read_number, 0),
        account.get("code", read_data, b""),
        storage,
    )


def _read_storage(
    account: Fields, track: Track, keeps: Callable[[Slot], bool] | None = None
) -> dict[Slot, int]:
    """Parse the nonzero storage words of `account`; with `keeps`, only those of the slots that it accepts."""
    storage: dict[Slot, int] = {}
    if "storage" not in account.entries:
        return storage
    for words, text in account.names_in("storage", "reading genesis storage", track):
        if text != COMMENT:
            slot = Slot(words.key(text, read_word).to_bytes(32, "big"))
            if slot in storage:
                raise words.error(text, "this slot appears twice")
            if keeps is None or keeps(slot):
                storage[slot] = words.get(text, read_word)
    for slot in [slot for slot, word in storage.items() if not word]:
        del storage[slot]
    return storage


def _wanted_storage(
    account: Fields, address: Address, track: Track, wanted: Wanted | None
) -> dict[Slot, int] | None:
    """Parse those storage slots of `account` that the shards selected by `wanted` hold; all if `wanted` is None.

    Returns None if those shards don't need the account at all.
    """
    if wanted is None:
        return _read_storage(account, track)
    if account.get("spread", read_flag, False):
        return _read_storage(
            account, track, lambda slot: wanted(home_key(part_of(address.recipient, slot)))
        )
    if wanted(ShardKey(account.get("shard_key", _read_key, int(address.shard_key)))):
        return _read_storage(account, track)
    # A contract's home needs a forwarding pointer.
    return {} if "code" in account.entries else None


def write_account(entry: GenesisEntry) -> dict[str, object]:
    """Return the JSON fields of `entry` that geth's files and ours share.

    Empty ones are omitted, except the balance.
    """
    storage = {f"0x{slot.hex()}": f"{word:#066x}" for slot, word in entry.storage.items()}
    fields = {
        "balance": hex(entry.balance),
        "nonce": entry.nonce and hex(entry.nonce),
        "code": entry.code and f"0x{entry.code.hex()}",
        "storage": storage,
    }
    return {name: value for name, value in fields.items() if value}


def write_contract(entry: GenesisEntry) -> dict[str, object]:
    """Return the JSON fields of `entry` in our own format, with `spread`, for an account under its home key."""
    return write_account(entry) | ({"spread": True} if entry.spread is Spread.STORAGE else {})
