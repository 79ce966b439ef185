"""Reads the rows of a shard's database. Malformed rows raise Corrupt."""

from typing import NamedTuple

from quarkparsec.codec import rlp
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.primitives.store import Reader
from quarkparsec.state.account import Account
from quarkparsec.state.place import Place
from quarkparsec.state.tables import (
    EPOCH_BYTES,
    FINALIZED_KEY,
    GENESIS_KEY,
    HEAD_KEY,
    JOINED_KEY,
    KEPT_KEY,
    OLDEST_KEY,
    PLACE_KEY,
    SWEEP_KEY,
    code_key,
    decode_epoch,
    encode_epoch,
)
from quarkparsec.types import RECIPIENT_BYTES, Epoch, Hash32
from quarkparsec.versions import FORMAT_ROW, check_format


class StateHead(NamedTuple):
    """The last committed epoch, and its state root."""

    epoch: Epoch
    root: Hash32

    def encode(self) -> bytes:
        """Return the value of HEAD_KEY."""
        return encode_epoch(self.epoch) + self.root


def check_format_and_genesis(reader: Reader, genesis_hash: Hash32) -> None:
    """Raise Incompatible if the database has another format, and Corrupt if it belongs to another chain."""
    mark = reader.get(FORMAT_ROW)
    if mark is None:
        raise Corrupt("the record of the data format is missing")
    check_format("the database", mark)
    if reader.get(GENESIS_KEY) != genesis_hash:
        raise Corrupt("the database belongs to a chain with another genesis")


def read_place(reader: Reader) -> Place:
    """Return which shard the database belongs to. Raises Corrupt."""
    return Place.decode(reader.get(PLACE_KEY) or b"")


def read_sweep(reader: Reader) -> bytes:
    """Return the address at which the garbage collection after a split continues; b"" if it is finished. Raises
    Corrupt."""
    cursor = reader.get(SWEEP_KEY)
    if cursor is None or len(cursor) not in (0, RECIPIENT_BYTES):
        raise Corrupt("the garbage collection cursor is missing or malformed")
    return cursor


def read_head(reader: Reader) -> StateHead:
    """Return the last committed epoch. Raises Corrupt."""
    encoded = reader.get(HEAD_KEY)
    if encoded is None or len(encoded) != EPOCH_BYTES + 32:
        raise Corrupt("the head record is missing or malformed")
    return StateHead(decode_epoch(encoded[:EPOCH_BYTES]), Hash32(encoded[EPOCH_BYTES:]))


def read_oldest(reader: Reader) -> Epoch:
    """Return the oldest epoch whose state can still be read. Raises Corrupt."""
    encoded = reader.get(OLDEST_KEY)
    if encoded is None or len(encoded) != EPOCH_BYTES:
        raise Corrupt("the record of the oldest epoch is missing or malformed")
    return Epoch(max(decode_epoch(encoded), read_first_kept(reader) - 1))


def read_first_kept(reader: Reader) -> Epoch:
    """Return the first block that isn't pruned; 0 if nothing is pruned."""
    return decode_epoch(reader.get(KEPT_KEY) or b"")


def read_finalized(reader: Reader) -> Epoch | None:
    """Return the number of a block that the members have certified; None if no master has reported any."""
    encoded = reader.get(FINALIZED_KEY)
    return None if encoded is None else decode_epoch(encoded)


def read_unmerged_contracts(reader: Reader, epoch: Epoch) -> tuple[bytes, ...]:
    """Return the contracts that still had a separate storage for each shard key at `epoch`, because the migration
    that merged those came later."""
    encoded = reader.get(JOINED_KEY) or b""
    if decode_epoch(encoded[:EPOCH_BYTES]) <= epoch:
        return ()
    starts = range(EPOCH_BYTES, len(encoded), RECIPIENT_BYTES)
    return tuple([encoded[start : start + RECIPIENT_BYTES] for start in starts])


def read_code(reader: Reader, code_hash: Hash32) -> bytes:
    """Return the code with this hash. Raises Corrupt if it is missing."""
    code = reader.get(code_key(code_hash))
    if code is None:
        raise Corrupt(f"the code {code_hash.hex()} is missing")
    return code


def decode_account(encoded: bytes) -> Account:
    """Return an account from its table or from the trie. Raises Corrupt."""
    try:
        return Account.decode(encoded)
    except InvalidInput as error:
        raise Corrupt(f"a stored account is malformed: {error}") from error


def decode_word(encoded: bytes | None) -> int:
    """Return a storage word from its table; 0 if there is no row."""
    return int.from_bytes(encoded, "big") if encoded else 0


def decode_flat_keys(encoded: bytes) -> list[bytes]:
    """Decode the stored list of the account and storage keys that an epoch changed. Raises Corrupt."""
    try:
        items = rlp.decode_list(encoded)
    except InvalidInput as error:
        raise Corrupt(f"a list of changed keys is malformed: {error}") from error
    keys = [item for item in items if isinstance(item, bytes)]
    if len(keys) != len(items):
        raise Corrupt("a list of changed keys contains a list")
    return keys
