"""Builds the migration block, which converts the state of every shard to the current form.

- The per-key entries of each predeploy are merged at its home, and all other shards get a forwarding pointer.
- Stubs become forwarding pointers.
- A garbage collection that was in progress is finished.
- Contracts without code are added to the directory.

No wei is created or burned. The block depends only on the old chain, so every copy of that gives the same block.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import reduce
from operator import or_
from typing import Final, NamedTuple

from quarkparsec.chain.block import SWEPT, RootBlock, ShardBlock, ShardSummary
from quarkparsec.chain.fees import next_base_fee
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import NO_LEGS
from quarkparsec.chain.log import EMPTY_BLOOM, Log
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.limits import BLOCK_HASH_WINDOW
from quarkparsec.maintenance.migration.edits import StateEdits, blank_account
from quarkparsec.maintenance.migration.last_block import reduced_entry
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import Store, prefix_stop
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.directory import Directory
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.root.store import RootStore, block_batch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.splitting import collect
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.account import Account
from quarkparsec.state.first_state import save_first_state
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT, DIFF, JOINED_KEY, encode_epoch
from quarkparsec.state.well_known_parts import part_of
from quarkparsec.types import (
    WORD_MAX,
    Address,
    Epoch,
    Fingerprint,
    Gas,
    Hash32,
    Nonce,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    Wei,
    home_key,
    shard_of,
)
from quarkparsec.wire.epoch import Round

_ENTRY_POINT: Final = bytes.fromhex(
    "8db5ff695839d655407cc8490bb7a5d82337a86a6b39c3f0258aa6c3b582fc58"
)
"""The hash of the code of ERC-4337's EntryPoint v0.7."""
_PERMIT2: Final = bytes.fromhex("a1ad0529565c25202190d4ae7f75d4ca08dc432cc760544ee7d0313b68e82ecd")
"""The hash of Permit2's code."""

_DEPOSITS: Final = bytes(32)
"""The slot of the EntryPoint's mapping: account → deposit, and in the next slot its stake."""
_DEPOSITED: Final = keccak(b"Deposited(address,uint256)")
_STAKE_LOCKED: Final = keccak(b"StakeLocked(address,uint256,uint256)")
_STAKE_BITS: Final = (8, 112, 32, 48)
"""The widths of a stake's fields, from the lowest bit: whether it is locked, the amount, the delay, and when it can
be withdrawn."""

_ALLOWANCES: Final = (1).to_bytes(32, "big")
"""The slot of Permit2's mapping: owner → token → spender → allowance."""
_APPROVAL: Final = keccak(b"Approval(address,address,address,uint160,uint48)")
_PERMIT: Final = keccak(b"Permit(address,address,address,uint160,uint48,uint48)")
_LOCKDOWN: Final = keccak(b"Lockdown(address,address,address)")
_NONCE_INVALIDATION: Final = keccak(b"NonceInvalidation(address,address,address,uint48,uint48)")
_ALLOWANCE_BITS: Final = (208, 48)
"""The widths of an allowance's fields, from the lowest bit: the amount with its expiration, and the nonce."""

Words = Mapping[ShardKey, int]
"""The values of one slot, by the shard key under which each was stored."""


class JoinedContract(NamedTuple):
    """A report on how the per-key entries of a used predeploy were merged."""

    recipient: Recipient
    balances: Mapping[ShardKey, Wei]
    """The balance that it had under each key."""
    slots: list[JoinedSlot]
    """The slots that several keys had used."""


class MigrationBlock:
    """Builds the migration block of one chain, whose databases must be converted and at the same head."""

    def __init__(self, genesis: Genesis, master: Store, shards: Mapping[ShardId, Store]) -> None:
        self.joined: Final[list[JoinedContract]] = []
        self._genesis: Final = genesis
        self._master: Final = master
        self._directory: Final = Directory(master, genesis)
        self._stores: Final = shards
        self._edits: Final = {shard_id: StateEdits(store) for shard_id, store in shards.items()}
        self._parts: Final = defaultdict[Recipient, dict[ShardKey, Account]](dict)
        self._created: Final = defaultdict[ShardId, list[Address]](list)

    def run(self, track: Track) -> RootBlock:
        """Write the block into all databases, and return it. Raises Corrupt."""
        for shard_id in track("converting states", list(self._edits)):
            self._convert(ShardId(shard_id))
        for contract in self._genesis.well_known:
            self._join(contract)
        chain = RootStore(self._master)
        parent = chain.head()
        epoch, old = Epoch(parent.number + 1), parent.header
        plan = plan_epoch(parent, Round(epoch, 0, 0), tuple(sorted(self._stores)), {}, 0)
        # The old node has already announced this base fee to clients.
        plan = plan._replace(base_fee=next_base_fee(old.base_fee, old.gas_used, old.gas_limit))
        summaries = {
            ShardId(shard_id): self._seal(ShardId(shard_id), parent, plan)
            for shard_id in track("writing states", plan.participants)
        }
        block = build_root_block(parent, plan, summaries, Wei(0))
        self._master.write(block_batch(block) | self._directory.take(block), sync=True)
        hashes = chain.last_hashes(BLOCK_HASH_WINDOW + 1)
        for store in self._stores.values():
            store.write(rows.root_batch(store, epoch, hashes), sync=True)
        return block

    def _edits_for_key(self, key: ShardKey) -> StateEdits:
        return self._edits[shard_of(key, len(self._edits))]

    # --- entries

    def _convert(self, shard_id: ShardId) -> None:
        """Turn the stubs that `shard_id` has for other shards' contracts into pointers of the current format.

        Also collect its per-key entries of predeploys for `_join`, and its contracts that the directory lacks.
        """
        edits = self._edits[shard_id]
        for recipient, account in edits.all_stored():
            if recipient in self._genesis.well_known:
                continue
            if not edits.place.owns(account.shard_key):
                if (
                    pointer := self._converted_foreign_entry(edits, recipient, account)
                ) != account:
                    edits.accounts[recipient] = pointer
            elif account.shard_key == home_key(recipient):
                self._take_if_part(recipient, account)
            elif self._is_unlisted_contract(recipient, account):
                self._created[shard_id].append(Address(recipient, account.shard_key))
        self._restore_past_codes(shard_id)

    def _converted_foreign_entry(
        self, edits: StateEdits, recipient: Recipient, stored: Account
    ) -> Account | None:
        """Return the current form of `stored`, an account that another shard owns (`state.visibility`).

        A contract becomes a forwarding pointer with its real code, which is added to `edits`. Of a user, at most the
        nonce remains.
        """
        left = reduced_entry(stored, edits.code)
        if left is None or not left.has_code:
            return left
        there = self._edits_for_key(left.shard_key)
        contract = there.stored(recipient)
        code = there.code(contract.code_hash) if contract and contract.has_code else None
        if code:
            edits.codes[keccak(code)] = code
        code_hash = keccak(code) if code else EMPTY_HASH
        return left._replace(nonce=Nonce(max(1, left.nonce)), code_hash=code_hash)

    def _is_unlisted_contract(self, recipient: Recipient, account: Account) -> bool:
        """Return whether `account`, not under its home key, is a contract without code that the directory lacks."""
        at_home = self._edits_for_key(home_key(recipient)).stored(recipient)
        is_contract = at_home is not None and at_home.shard_key == account.shard_key
        return is_contract and self._directory.locate(recipient).shard_key != account.shard_key

    def _restore_past_codes(self, shard_id: ShardId) -> None:
        """Restore the codes that `shard_id` deleted after a split. The current format needs them to read history."""
        edits, past = self._edits[shard_id], DIFF + ACCOUNT
        for _, encoded in self._stores[shard_id].scan(past, prefix_stop(past)):
            account = decode_account(encoded) if encoded else None
            if account is not None and account.has_code and not edits.code(account.code_hash):
                code = self._edits_for_key(account.shard_key).code(account.code_hash)
                edits.codes.update({account.code_hash: code} if code else {})

    # --- predeploys

    def _take_if_part(self, recipient: Recipient, account: Account) -> None:
        """If `recipient` is a predeploy's entry for one key, move `account` from its shard into `_parts`."""
        for contract in self._genesis.well_known:
            if part_of(contract, account.shard_key) == recipient:
                self._parts[contract][account.shard_key] = account
                self._edits_for_key(account.shard_key).accounts[recipient] = None

    def _join(self, contract: Recipient) -> None:
        """Merge the per-key entries of the predeploy `contract` at its home, and give other shards a pointer."""
        first, parts = self._genesis.well_known[contract], self._parts[contract]
        pointer = blank_account(first.shard_key)._replace(
            nonce=Nonce(1), code_hash=keccak(first.code) if first.code else EMPTY_HASH
        )
        for edits in self._edits.values():
            edits.accounts[contract] = pointer
        storages = {
            key: self._edits_for_key(key).stored_words(part_of(contract, key)) for key in parts
        }
        logs = self._logs_of(contract) if any(storages.values()) else []
        home, balances = (
            self._edits_for_key(first.shard_key),
            {key: parts[key].balance for key in parts},
        )
        home.words[contract], slots = join(contract, pointer.code_hash, storages, logs)
        home.accounts[contract] = pointer._replace(
            nonce=Nonce(max([first.nonce, *(part.nonce for part in parts.values())])),
            balance=Wei(sum(balances.values())),
        )
        if parts:
            self.joined.append(JoinedContract(contract, balances, slots))

    def _logs_of(self, contract: Recipient) -> list[tuple[ShardKey, Log]]:
        """Return all logs of `contract` in serial order, each with the shard key of its transaction's frames."""
        found = [item for store in self._stores.values() for item in _logs_in(store, contract)]
        return [(key, log) for _, key, log in sorted(found, key=lambda item: item[0])]

    # --- blocks

    def _seal(self, shard_id: ShardId, parent: RootBlock, plan: EpochPlan) -> ShardSummary:
        """Write the migration block and the edited state of `shard_id`, and return the block's summary."""
        store, epoch = self._stores[shard_id], plan.round.epoch
        root, batch = self._edits[shard_id].seal(epoch, SWEPT)
        header = Header(
            parent_hash=parent.summaries[shard_id].block_hash,
            coinbase=self._genesis.coinbase,
            state_root=root,
            transactions_root=EMPTY_TRIE_ROOT,
            receipts_root=EMPTY_TRIE_ROOT,
            logs_bloom=EMPTY_BLOOM,
            number=epoch,
            gas_limit=self._genesis.gas_limit,
            gas_used=Gas(0),
            timestamp=plan.timestamp,
            prevrandao=plan.seed,
            base_fee=plan.base_fee,
            parent_beacon_block_root=parent.hash,
        )
        used = {joined.recipient for joined in self.joined}
        batch[JOINED_KEY] = encode_epoch(epoch) + b"".join(sorted(used))
        batch |= rows.body_batch(ShardBlock(header, (), NO_LEGS, Wei(0)), ())
        store.write(batch, sync=False)
        while garbage := collect(store):
            store.write(garbage, sync=False)
        save_first_state(store)
        created = tuple(self._created[shard_id])
        return ShardSummary(shard_id, header.encode(), 0, 0, Wei(0), Wei(0), created)


def _logs_in(store: Store, contract: Recipient) -> Iterator[tuple[Fingerprint, ShardKey, Log]]:
    """Yield the logs of `contract` in one shard, each with its transaction's fingerprint and frame key."""
    blocks = BlockStore(store)
    start = rows.epoch_key(rows.ENTRY, blocks.born + 1)
    for key, row in store.scan(start, prefix_stop(rows.ENTRY)):
        if row.find(contract) >= 0:  # most rows needn't be decoded
            stored = rows.decode_entry_row(row)
            fingerprint = blocks.fingerprint(rows.decode_place_row(key.removeprefix(rows.ENTRY)))
            logs = (log for log in stored.receipt().logs if log.recipient == contract)
            yield from ((fingerprint, stored.entry.frame_key, log) for log in logs)


class JoinedSlot(NamedTuple):
    """A slot's `words` under each key, the merged `word`, and the `rule` that chose it."""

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
    """Merge the storages `parts` that a predeploy had under each shard key.

    Return the merged storage, and a report for each slot that several keys had used. `logs` are all the contract's
    logs in serial order, each with the key of its frames.

    A slot that only one key has used keeps its word. Otherwise the right word depends on the slot's meaning. Slots
    are hashes, so their meaning is taken from the logs, which name every deposit and every allowance:

        EntryPoint   deposits and stakes are added up; of nonces, the highest counts
        Permit2      a nonce that is used under any key is used; the allowance that was set last counts
        any other    the word under the contract's home key, which eth_getStorageAt returned; or else the highest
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
        joined = [_join_unknown(contract, *item) for item in slots.items()]
    shared = [merged for merged in joined if len(merged.words) > 1]
    return {merged.slot: merged.word for merged in joined if merged.word}, sorted(shared)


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
    """Merge the storage `slots` that the EntryPoint had under several shard keys.

    Deposits and stakes, whose slots are found from `logs`, are summed. Any other slot is a nonce, and the highest
    counts.
    """
    deposits = {
        _mapping_slot(_DEPOSITS, log.topics[1])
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

    return [joined(*item) for item in slots.items()]


def _join_stakes(words: Words) -> int:
    """Merge packed stakes: sum the amounts, and take the longest delay.

    An excess over the amount's 112 bits stays with the EntryPoint. All real ether is below 2^87 wei.
    """
    stakes = (_unpacked(word, _STAKE_BITS) for word in words.values())
    locked, amounts, delays, times = zip(*stakes, strict=True)
    amount = min(sum(amounts), 2 ** _STAKE_BITS[1] - 1)
    time = 0 if any(locked) else max(times)
    return _packed((max(locked), amount, max(delays), time), _STAKE_BITS)


# --- Permit2


def _join_permit2(
    slots: Mapping[Slot, Words], logs: Iterable[tuple[ShardKey, Log]]
) -> list[JoinedSlot]:
    """Merge Permit2's per-key `slots`: keep the allowance that `logs` show was set last, and OR the nonce bitmaps."""
    set_last: dict[Slot, ShardKey] = {}
    for key, log in logs:
        event, *named = log.topics
        if event == _LOCKDOWN:
            set_last[_mapping_slot(_ALLOWANCES, *named, log.data[:32], log.data[32:])] = key
        elif event in (_APPROVAL, _PERMIT):
            set_last[_mapping_slot(_ALLOWANCES, *named)] = key
        elif event == _NONCE_INVALIDATION:
            set_last.setdefault(_mapping_slot(_ALLOWANCES, *named), key)

    def joined(slot: Slot, words: Words) -> JoinedSlot:
        if slot not in set_last:
            return JoinedSlot(slot, words, reduce(or_, words.values()), "used nonces: all of them")
        words = {set_last[slot]: 0, **words}  # a revoked allowance may have left no word
        amount, _ = _unpacked(words[set_last[slot]], _ALLOWANCE_BITS)
        nonce = max(_unpacked(word, _ALLOWANCE_BITS)[1] for word in words.values())
        word = _packed((amount, nonce), _ALLOWANCE_BITS)
        return JoinedSlot(slot, words, word, "allowance: the one set last, the highest nonce")

    return [joined(*item) for item in slots.items()]


# --- Solidity's storage layout


def _mapping_slot(position: bytes, *keys: bytes) -> Slot:
    """Return Solidity's slot for the value under `keys` in the nested mappings at slot `position`."""
    return Slot(reduce(lambda slot, key: keccak(key + slot), keys, position))


def _unpacked(word: int, widths: tuple[int, ...]) -> list[int]:
    """Split `word` into bit fields of `widths`, lowest first."""
    fields = []
    for width in widths:
        word, field = divmod(word, 2**width)
        fields.append(field)
    return fields


def _packed(fields: tuple[int, ...], widths: tuple[int, ...]) -> int:
    """Pack `fields` of the bit `widths` into one word, lowest first."""
    return sum(field << sum(widths[:index]) for index, field in enumerate(fields))
