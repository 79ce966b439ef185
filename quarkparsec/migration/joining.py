"""Joins the storage that a well-known contract had under each shard key into one.

A slot that only one key has used keeps its word. If several have, the right word depends on what the slot means.
Slots are hashes, so their meaning is taken from the contract's logs, which name every deposit and every allowance:

    EntryPoint   deposits and stakes are added up; of nonces, the highest counts
    Permit2      a nonce that is used under any key is used; the allowance that was set last counts, as on one chain
    any other    the word under the contract's home key, which eth_getStorageAt showed; or else the highest
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from functools import reduce
from operator import or_
from typing import Final, NamedTuple

from quarkparsec.chain.log import Log
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import WORD_MAX, Hash32, Recipient, ShardKey, Slot, home_key

_ENTRY_POINT: Final = bytes.fromhex(
    "8db5ff695839d655407cc8490bb7a5d82337a86a6b39c3f0258aa6c3b582fc58"
)
"""The hash of the code of ERC-4337's EntryPoint v0.7."""
_PERMIT2: Final = bytes.fromhex("a1ad0529565c25202190d4ae7f75d4ca08dc432cc760544ee7d0313b68e82ecd")
"""The hash of Permit2's code."""

_DEPOSITS: Final = bytes(32)
"""The position of the EntryPoint's mapping: account → deposit, and in the next slot its stake."""
_DEPOSITED: Final = keccak(b"Deposited(address,uint256)")
_STAKE_LOCKED: Final = keccak(b"StakeLocked(address,uint256,uint256)")
_STAKE_BITS: Final = (8, 112, 32, 48)
"""The widths of a stake's fields, from the lowest bit: whether it is locked, the amount, the delay, and when it can
be withdrawn."""

_ALLOWANCES: Final = (1).to_bytes(32, "big")
"""The position of Permit2's mapping: owner → token → spender → allowance."""
_APPROVAL: Final = keccak(b"Approval(address,address,address,uint160,uint48)")
_PERMIT: Final = keccak(b"Permit(address,address,address,uint160,uint48,uint48)")
_LOCKDOWN: Final = keccak(b"Lockdown(address,address,address)")
_NONCE_INVALIDATION: Final = keccak(b"NonceInvalidation(address,address,address,uint48,uint48)")
_ALLOWANCE_BITS: Final = (208, 48)
"""The widths of an allowance's fields, from the lowest bit: the amount with its expiration, and the nonce."""

Words = Mapping[ShardKey, int]
"""What one slot holds under each key that has used it."""


class JoinedSlot(NamedTuple):
    """A slot that several keys have used, and what became of it."""

    slot: Slot
    words: Words
    word: int
    rule: str


def join(
    contract: Recipient,
    code_hash: Hash32,
    parts: Mapping[ShardKey, Mapping[Slot, int]],
    logs: Iterable[tuple[ShardKey, Log]],
) -> tuple[dict[Slot, int], list[JoinedSlot]]:
    """The contract's one storage, and the decisions that it took.

    `logs` are all that the contract has emitted, in their serial order, each with the key of its frames.
    """
    slots = defaultdict[Slot, dict[ShardKey, int]](dict)
    for key, storage in parts.items():
        for slot, word in storage.items():
            slots[slot][key] = word
    if code_hash == _ENTRY_POINT:
        joined = _join_entry_point(slots, logs)
    elif code_hash == _PERMIT2:
        joined = _join_permit2(slots, logs)
    else:
        joined = [_join_unknown(contract, *each) for each in slots.items()]
    shared = [each for each in joined if len(each.words) > 1]
    return {each.slot: each.word for each in joined if each.word}, sorted(shared)


def _join_unknown(contract: Recipient, slot: Slot, words: Words) -> JoinedSlot:
    if home_key(contract) in words:
        return JoinedSlot(
            slot, words, words[home_key(contract)], "unknown slot: the home key's word"
        )
    return JoinedSlot(slot, words, max(words.values()), "unknown slot: the highest word")


# --- the EntryPoint


def _join_entry_point(
    slots: Mapping[Slot, Words], logs: Iterable[tuple[ShardKey, Log]]
) -> list[JoinedSlot]:
    deposits = {
        _mapped(_DEPOSITS, log.topics[1])
        for _, log in logs
        if log.topics[0] in (_DEPOSITED, _STAKE_LOCKED)
    }
    stakes = {Slot(((int.from_bytes(slot) + 1) & WORD_MAX).to_bytes(32)) for slot in deposits}

    def joined(slot: Slot, words: Words) -> JoinedSlot:
        if slot in deposits:
            return JoinedSlot(slot, words, sum(words.values()), "deposit: the sum")
        if slot in stakes:
            return JoinedSlot(
                slot, words, _join_stakes(words), "stake: the sum, the longest delay"
            )
        return JoinedSlot(slot, words, max(words.values()), "nonce: the highest")

    return [joined(*each) for each in slots.items()]


def _join_stakes(words: Words) -> int:
    """All ether on Earth is below 2^87 wei. A sum that doesn't fit stays with the EntryPoint."""
    stakes = (_unpacked(word, _STAKE_BITS) for word in words.values())
    locked, amounts, delays, times = zip(*stakes, strict=True)
    amount = min(sum(amounts), 2 ** _STAKE_BITS[1] - 1)
    time = 0 if any(locked) else max(times)
    return _packed((max(locked), amount, max(delays), time), _STAKE_BITS)


# --- Permit2


def _join_permit2(
    slots: Mapping[Slot, Words], logs: Iterable[tuple[ShardKey, Log]]
) -> list[JoinedSlot]:
    set_last: dict[Slot, ShardKey] = {}
    for key, log in logs:
        event, *named = log.topics
        if event == _LOCKDOWN:
            set_last[_mapped(_ALLOWANCES, *named, log.data[:32], log.data[32:])] = key
        elif event in (_APPROVAL, _PERMIT):
            set_last[_mapped(_ALLOWANCES, *named)] = key
        elif event == _NONCE_INVALIDATION:
            set_last.setdefault(_mapped(_ALLOWANCES, *named), key)

    def joined(slot: Slot, words: Words) -> JoinedSlot:
        if slot not in set_last:
            return JoinedSlot(slot, words, reduce(or_, words.values()), "used nonces: all of them")
        words = {set_last[slot]: 0, **words}  # a revoked allowance may have left no word
        amount, _ = _unpacked(words[set_last[slot]], _ALLOWANCE_BITS)
        nonce = max(_unpacked(word, _ALLOWANCE_BITS)[1] for word in words.values())
        word = _packed((amount, nonce), _ALLOWANCE_BITS)
        return JoinedSlot(slot, words, word, "allowance: the one set last, the highest nonce")

    return [joined(*each) for each in slots.items()]


# --- Solidity's storage layout


def _mapped(position: bytes, *keys: bytes) -> Slot:
    """The slot of a value in nested mappings."""
    return Slot(reduce(lambda slot, key: keccak(key + slot), keys, position))


def _unpacked(word: int, widths: tuple[int, ...]) -> list[int]:
    fields = []
    for width in widths:
        word, field = divmod(word, 2**width)
        fields.append(field)
    return fields


def _packed(fields: tuple[int, ...], widths: tuple[int, ...]) -> int:
    return sum(field << sum(widths[:index]) for index, field in enumerate(fields))
