"""Makes the migration block, in which the state of every shard takes today's form.

- The parts of each well-known contract are joined at its home, and all other shards get a reference to it.
- Stubs become references.
- A sweep that was under way is finished.
- Contracts without code enter the directory.

No wei is created or burned. The block depends only on the old chain, so every copy of that gives the same one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from quarkparsec.chain.block import SWEPT, RootBlock, ShardBlock, ShardSummary
from quarkparsec.chain.fees import next_base_fee
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.legs import NO_LEGS
from quarkparsec.chain.log import EMPTY_BLOOM, Log
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.interfaces.progress import Track
from quarkparsec.interfaces.store import Store, prefix_stop
from quarkparsec.limits import BLOCK_HASH_WINDOW
from quarkparsec.migration.edits import StateEdits, blank_account
from quarkparsec.migration.joining import JoinedSlot, join
from quarkparsec.migration.stubs import swept
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.directory import Directory
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.root.store import RootStore, block_batch
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.pruning import collect
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.state.account import Account
from quarkparsec.state.first_state import save_first_state
from quarkparsec.state.stored import decode_account
from quarkparsec.state.tables import ACCOUNT, DIFF, JOINED_KEY, encode_epoch
from quarkparsec.state.well_known_parts import part_of
from quarkparsec.types import (
    Address,
    Epoch,
    Fingerprint,
    Gas,
    Nonce,
    Recipient,
    ShardId,
    ShardKey,
    Wei,
    home_key,
    shard_of,
)
from quarkparsec.wire.epoch import Round


class JoinedContract(NamedTuple):
    """What became of a well-known contract that had been used."""

    recipient: Recipient
    balances: Mapping[ShardKey, Wei]
    """What it owned under each key."""
    slots: list[JoinedSlot]
    """The slots that several keys had used."""


class MigrationBlock:
    """The migration block of one chain, whose databases are converted and at the same head."""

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
        # The old node has already told clients this fee.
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

    def _of_key(self, key: ShardKey) -> StateEdits:
        return self._edits[shard_of(key, len(self._edits))]

    # --- entries

    def _convert(self, shard_id: ShardId) -> None:
        edits = self._edits[shard_id]
        for recipient, account in edits.all_stored():
            if recipient in self._genesis.well_known:
                continue
            if not edits.place.owns(account.shard_key):
                if (reference := self._foreign(edits, recipient, account)) != account:
                    edits.accounts[recipient] = reference
            elif account.shard_key == home_key(recipient):
                self._take_if_part(recipient, account)
            elif self._is_unlisted_contract(recipient, account):
                self._created[shard_id].append(Address(recipient, account.shard_key))
        self._keep_past_codes(shard_id)

    def _foreign(self, edits: StateEdits, recipient: Recipient, stored: Account) -> Account | None:
        """Today's form of an entry that belongs to another shard (`state.visibility`)."""
        left = swept(stored, edits.code)
        if left is None or not left.has_code:
            return left
        there = self._of_key(left.shard_key)
        contract = there.stored(recipient)
        code = there.code(contract.code_hash) if contract and contract.has_code else None
        if code:
            edits.codes[keccak(code)] = code
        code_hash = keccak(code) if code else EMPTY_HASH
        return left._replace(nonce=Nonce(max(1, left.nonce)), code_hash=code_hash)

    def _is_unlisted_contract(self, recipient: Recipient, account: Account) -> bool:
        """Whether an entry away from its home key is a contract that the directory lacks, for it has no code."""
        at_home = self._of_key(home_key(recipient)).stored(recipient)
        is_contract = at_home is not None and at_home.shard_key == account.shard_key
        return is_contract and self._directory.locate(recipient).shard_key != account.shard_key

    def _keep_past_codes(self, shard_id: ShardId) -> None:
        """Bring back the codes that a shard deleted after a split. Reading its history needs them today."""
        edits, past = self._edits[shard_id], DIFF + ACCOUNT
        for _, encoded in self._stores[shard_id].scan(past, prefix_stop(past)):
            account = decode_account(encoded) if encoded else None
            if account is not None and account.has_code and not edits.code(account.code_hash):
                code = self._of_key(account.shard_key).code(account.code_hash)
                edits.codes.update({account.code_hash: code} if code else {})

    # --- well-known contracts

    def _take_if_part(self, recipient: Recipient, account: Account) -> None:
        for contract in self._genesis.well_known:
            if part_of(contract, account.shard_key) == recipient:
                self._parts[contract][account.shard_key] = account
                self._of_key(account.shard_key).accounts[recipient] = None

    def _join(self, contract: Recipient) -> None:
        first, parts = self._genesis.well_known[contract], self._parts[contract]
        reference = blank_account(first.shard_key)._replace(
            nonce=Nonce(1), code_hash=keccak(first.code) if first.code else EMPTY_HASH
        )
        for edits in self._edits.values():
            edits.accounts[contract] = reference
        storages = {key: self._of_key(key).stored_words(part_of(contract, key)) for key in parts}
        logs = self._logs_of(contract) if any(storages.values()) else []
        home, balances = self._of_key(first.shard_key), {key: parts[key].balance for key in parts}
        home.words[contract], slots = join(contract, reference.code_hash, storages, logs)
        home.accounts[contract] = reference._replace(
            nonce=Nonce(max([first.nonce, *(part.nonce for part in parts.values())])),
            balance=Wei(sum(balances.values())),
        )
        if parts:
            self.joined.append(JoinedContract(contract, balances, slots))

    def _logs_of(self, contract: Recipient) -> list[tuple[ShardKey, Log]]:
        """All logs of a contract in their serial order, each with the key of its frames."""
        found = [each for store in self._stores.values() for each in _logs_in(store, contract)]
        return [(key, log) for _, key, log in sorted(found, key=lambda each: each[0])]

    # --- blocks

    def _seal(self, shard_id: ShardId, parent: RootBlock, plan: EpochPlan) -> ShardSummary:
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
        used = {each.recipient for each in self.joined}
        batch[JOINED_KEY] = encode_epoch(epoch) + b"".join(sorted(used))
        batch |= rows.body_batch(ShardBlock(header, (), NO_LEGS, Wei(0)), ())
        store.write(batch, sync=False)
        while garbage := collect(store):
            store.write(garbage, sync=False)
        save_first_state(store)
        created = tuple(self._created[shard_id])
        return ShardSummary(shard_id, header.encode(), 0, 0, Wei(0), Wei(0), created)


def _logs_in(store: Store, contract: Recipient) -> Iterator[tuple[Fingerprint, ShardKey, Log]]:
    blocks = BlockStore(store)
    start = rows.epoch_key(rows.ENTRY, blocks.born + 1)
    for key, row in store.scan(start, prefix_stop(rows.ENTRY)):
        if row.find(contract) >= 0:  # most rows needn't be decoded
            stored = rows.decode_entry_row(row)
            fingerprint = blocks.fingerprint(rows.decode_place_row(key.removeprefix(rows.ENTRY)))
            logs = (log for log in stored.receipt().logs if log.recipient == contract)
            yield from ((fingerprint, stored.entry.frame_key, log) for log in logs)
