"""The layout of a shard's database: every key that is ever written.

    table  rest of the key              value
    m      name                         data format, genesis hash, place, head, sweep, joined, and epochs to keep
    a      recipient                    account, RLP
    s      recipient ‖ slot             storage word, big endian without leading zeros, never 0
    c      code hash                    code
    n      epoch ‖ code hash            that epoch has brought the code, so a rewind deletes it
    t      path                         node of the account trie
    u      recipient ‖ path             node of an account's storage trie
    d      a… or s… ‖ epoch             value of that flat key before the epoch changed it
    e      epoch                        the flat keys that the epoch changed
    f      a… or s… or c…               that row after the first block of a migrated chain (first_state.py)
    o q w z                             saved tries, for proofs of earlier states (saved_tries.py)
    g      see below                    garbage that still has to be deleted
    h b x l k j r p:…                   blocks, transactions, logs: quarkparsec.shard.blocks.rows
    i                                   the history index: quarkparsec.shard.index.segments

The flat tables (a, s) serve reads, and the tries serve roots and proofs. Both hold the same state. Epochs are 8
bytes, big endian, so keys sort by time. A path has one byte per nibble. All keys of a flat table have the same
length, so the diffs of different keys never mix.

Everything except code is overwritten in place. Code is stored under its hash, because accounts may share it. It is
only deleted if a development chain goes back: a shard that has it can run it for contracts of all shards.

*Garbage* is what a split leaves behind: rows that belong to the other half and are never read again. They are
deleted in bounded pieces (quarkparsec.shard.blocks.splitting). Until then they are listed here:

    g s    recipient                    delete this entry's storage words and trie nodes, from this key on
    g b                                 delete blocks from before the shard was split off, from this key on; its
                                        sibling has them
"""

from collections.abc import Iterable
from typing import Final

from quarkparsec.types import Epoch, Hash32, Recipient, Slot

GENESIS_KEY: Final = b"m:genesis"
FILLING_KEY: Final = b"m:filling"
"""Present while a large first state is only partly written."""
HEAD_KEY: Final = b"m:head"
"""epoch (8 bytes) ‖ state root."""
OLDEST_KEY: Final = b"m:oldest"
"""The oldest epoch whose state can be read, 8 bytes."""
KEPT_KEY: Final = b"m:kept"
"""The first block that is kept, 8 bytes; missing if all are. Earlier blocks and their diffs are being deleted."""
FINALIZED_KEY: Final = b"m:finalized"
"""On a chain with members: the latest certified block as of the shard's last block, 8 bytes. Its state isn't
pruned."""

PLACE_KEY: Final = b"m:shard"
"""Which shard the database belongs to."""
SWEEP_KEY: Final = b"m:sweep"
"""The address at which the garbage collection after the last split continues; b"" if it is finished."""
JOINED_KEY: Final = b"m:joined"
"""epoch (8 bytes) ‖ recipients: contracts that had a state for each shard key before the migration in that epoch."""

ACCOUNT: Final = b"a"
STORAGE: Final = b"s"
CODE: Final = b"c"
NEW_CODE: Final = b"n"
ACCOUNT_NODE: Final = b"t"
STORAGE_NODE: Final = b"u"
DIFF: Final = b"d"
CHANGED: Final = b"e"
FIRST_STATE: Final = b"f"
OLD_NODE: Final = b"o"
GENERATION: Final = b"z"
"""The last table, because it gets the most bytes. LevelDB then moves its files to deeper levels as they are. New rows
of any other table overlap the file that reaches into the next table, and are written again at each level."""
SAVED_ROOT: Final = b"q"
OLD_NODES: Final = b"w"
SAVED_TRIES: Final = OLD_NODE, GENERATION, SAVED_ROOT, OLD_NODES
"""The tables that depend on when a replica was started."""
GARBAGE: Final = b"g"
GARBAGE_STORAGE: Final = GARBAGE + b"s"
GARBAGE_BLOCKS_KEY: Final = GARBAGE + b"b"

EPOCH_BYTES: Final = 8


def account_key(recipient: Recipient) -> bytes:
    return ACCOUNT + recipient


def storage_key(recipient: Recipient, slot: Slot) -> bytes:
    return STORAGE + recipient + slot


def storage_prefix(recipient: Recipient) -> bytes:
    """Return the common prefix of an account's storage words."""
    return STORAGE + recipient


def code_key(code_hash: Hash32) -> bytes:
    return CODE + code_hash


def storage_node_prefix(recipient: Recipient) -> bytes:
    """Return the common prefix of the nodes of an account's storage trie."""
    return STORAGE_NODE + recipient


def diff_keys(flat_keys: Iterable[bytes], epoch: Epoch) -> list[bytes]:
    """Return the keys of `epoch`'s diffs for `flat_keys`."""
    suffix = encode_epoch(epoch)
    return [DIFF + flat_key + suffix for flat_key in flat_keys]


def diff_range(flat_key: bytes, epoch: Epoch) -> tuple[bytes, bytes]:
    """Return the start and stop of the range of `flat_key`'s diffs, from `epoch` on."""
    prefix = DIFF + flat_key
    return prefix + encode_epoch(epoch), prefix + b"\xff" * (EPOCH_BYTES + 1)


def changed_key(epoch: Epoch) -> bytes:
    return CHANGED + encode_epoch(epoch)


def encode_epoch(epoch: int) -> bytes:
    return epoch.to_bytes(EPOCH_BYTES, "big")


def decode_epoch(encoded: bytes) -> Epoch:
    return Epoch(int.from_bytes(encoded, "big"))
