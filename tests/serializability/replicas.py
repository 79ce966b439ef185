"""Reference copies of the shards. They only execute committed blocks, in order, from genesis."""

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Final

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.primitives.store import MemoryStore, prefix_stop
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.replay import Watch
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.checks.loans import Loans
from quarkparsec.shard.lanes.opening import BlockHash, open_block_again
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.spreading import prefix_of
from quarkparsec.state.tables import ACCOUNT, storage_prefix
from quarkparsec.types import (
    WORD_MAX,
    Epoch,
    Hash32,
    Recipient,
    ShardId,
    Slot,
    home_key,
    shard_of,
)
from tests.serializability.reexecution import Reexecution
from tests.serializability.violation import blame, require

_decode_account: Final = lru_cache(10_000)(Account.decode)
"""Every block's checks read all accounts again, and few of them have changed."""


class Replica:
    """The reference copy of one shard."""

    def __init__(
        self,
        genesis: Genesis,
        shard_id: ShardId,
        contents: MemoryStore,
        block_hash: Hash32 | None = None,
    ) -> None:
        """`block_hash`: the last block's hash, unless that is block 0."""
        self.store: Final = contents.snapshot()
        self.state: Final = open_shard(self.store, genesis, shard_id)
        if block_hash is None:
            block_hash = BlockStore(self.store).head_header(self.state).hash
        self.block_hash = block_hash
        self._genesis: Final = genesis

    def apply(self, block: ShardBlock, root_hash: BlockHash, watch: Watch) -> Reexecution:
        """Execute the next committed block."""
        opening = open_block_again(
            self._genesis, self.block_hash, block, self.state.shard_count, root_hash
        )
        reexecution = Reexecution(self.state, block, opening)
        built = reexecution.run(watch)
        self.store.write(built.state.batch, sync=True)
        self.state.commit(built.state)
        self.block_hash = built.hash
        return reexecution

    def divide(self, born: Epoch) -> Replica:
        """Keep one half of the shard, and return the other."""
        place = self.state.place
        store = self.store.snapshot()
        store.write(child_batch(place, born), sync=True)
        self.store.write(parent_batch(place), sync=True)
        self.state.divide(2 * place.shard_count)
        return Replica(self._genesis, place.halves()[1].shard_id, store, self.block_hash)

    def own_entries(self) -> Iterator[tuple[Recipient, Account]]:
        """The entries that belong to this shard."""
        for key, encoded in self.store.scan(ACCOUNT, prefix_stop(ACCOUNT)):
            account = _decode_account(encoded)
            if self.state.is_own(account):
                yield Recipient(key[len(ACCOUNT) :]), account

    def own_entry(self, recipient: Recipient) -> Account | None:
        """The entry, if it belongs to this shard."""
        account = self.state.account(recipient)
        return account if account is not None and self.state.is_own(account) else None

    def storage(self, recipient: Recipient) -> dict[Slot, int]:
        """A contract's whole storage."""
        prefix = storage_prefix(recipient)
        return {
            Slot(key[len(prefix) :]): int.from_bytes(word, "big")
            for key, word in self.store.scan(prefix, prefix_stop(prefix))
        }


class Replicas:
    """The reference copies of all shards."""

    def __init__(self, genesis: Genesis, contents: Mapping[ShardId, MemoryStore]) -> None:
        self.genesis: Final = genesis
        self.shard_count = genesis.shard_count
        self.shards: Final = {
            shard_id: Replica(genesis, shard_id, store) for shard_id, store in contents.items()
        }
        self._left: Final[dict[tuple[ShardId, Recipient], int]] = {}
        """The nonces that both halves of each split shard must remember."""

    def apply(
        self, blocks: Mapping[ShardId, ShardBlock], root_hash: BlockHash
    ) -> dict[ShardId, Reexecution]:
        """Execute the shards' blocks of one epoch."""
        loans = Loans({each: block.legs for each, block in blocks.items()}, self.shard_count)
        return {
            shard_id: self.shards[shard_id].apply(
                block, root_hash, loans.of_shard(shard_id, blame).watch
            )
            for shard_id, block in blocks.items()
        }

    def home_of(self, recipient: Recipient) -> ShardId:
        """The shard of a recipient's home."""
        return shard_of(home_key(recipient), self.shard_count)

    def split(self, born: Epoch) -> None:
        """Split every shard in two."""
        for shard_id, replica in list(self.shards.items()):
            nonces = {recipient: account.nonce for recipient, account in replica.own_entries()}
            child = replica.divide(born)
            self.shards[child.state.shard_id] = child
            for half in (shard_id, child.state.shard_id):
                self._left.update(((half, each), nonce) for each, nonce in nonces.items() if nonce)
        self.shard_count *= 2
        self.check_nonces()

    def check_nonces(self) -> None:
        """Neither half can execute a transaction from before the split again."""
        views = {shard_id: replica.state.view() for shard_id, replica in self.shards.items()}
        for (shard_id, recipient), nonce in self._left.items():
            for source in (self.shards[shard_id].state, views[shard_id]):
                account = source.account(recipient)
                is_kept = account is not None and account.nonce >= nonce
                require(
                    is_kept,
                    f"shard {shard_id} has forgotten the nonce of 0x{recipient.hex()}",
                )

    def own_balances(self) -> int:
        """The sum of all balances, each in the shard that it belongs to."""
        return sum(
            account.balance
            for replica in self.shards.values()
            for _, account in replica.own_entries()
        )

    def sum_of_rows(self) -> int:
        """The sum of all numbers in rows (`quarkparsec.chain.rows`) and in spread contracts, modulo 2^256."""
        return sum(
            sum(replica.storage(recipient).values())
            for replica in self.shards.values()
            for recipient, account in replica.own_entries()
            if not (account.nonce or account.has_code)
        ) % (WORD_MAX + 1)

    def contract_of(self, account: Recipient) -> Recipient:
        """The contract whose words an account without code has: a spread one if it is a part, or else itself."""
        owners = (
            recipient
            for replica in self.shards.values()
            for recipient, entry in replica.own_entries()
            if entry.spread is Spread.STORAGE and account.startswith(prefix_of(recipient))
        )
        return next(owners, account)

    def check_places(self) -> None:
        """User accounts with money are in their home shard, and a contract is in only one shard."""
        places: dict[Recipient, ShardId] = {}
        for shard_id, replica in self.shards.items():
            for recipient, account in replica.own_entries():
                require(recipient not in places, f"0x{recipient.hex()} is in two shards")
                places[recipient] = shard_id
                is_user = not account.has_code and not account.nonce
                is_at_home = account.shard_key == home_key(recipient)
                require(is_at_home or not is_user, f"0x{recipient.hex()} has money abroad")
                if account.spread is Spread.STORAGE:
                    self._check_references(recipient)

    def _check_references(self, contract: Recipient) -> None:
        """All references to a spread contract say so. Otherwise, shards send its calls back and forth."""
        for shard_id, replica in self.shards.items():
            seen = replica.state.account(contract)
            require(
                seen is None or not seen.has_code or seen.spread is Spread.STORAGE,
                f"shard {shard_id} doesn't know that 0x{contract.hex()} is spread",
            )
