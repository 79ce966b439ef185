"""Offline block import: appends blocks to a stopped chain, with a follower's checks (`audit.importing`)."""

from collections.abc import Callable, Mapping
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.maintenance.audit.importing import EpochImport
from quarkparsec.primitives.store import Store, write_in_pieces
from quarkparsec.replication.state_sync.consistent_cut import detach
from quarkparsec.root.importing.importer import find_result_error, find_root_block_error
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.store import RootStore, block_batch, signature_batch
from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.blocks.splitting import child_batch, parent_batch
from quarkparsec.shard.shard_chain import commit_batch
from quarkparsec.state.tables import FINALIZED_KEY, encode_epoch
from quarkparsec.types import Epoch, ShardId, Wei


class BlockImport:
    """Appends blocks to the databases of one chain, which must all be at its head."""

    def __init__(
        self,
        genesis: Genesis,
        root: Store,
        shards: Mapping[ShardId, Store],
        new_shard: Callable[[ShardId], Store],
    ) -> None:
        """`new_shard` creates the empty database for a shard that is split off. Raises Corrupt."""
        self.genesis: Final = genesis
        self.root: Final = root
        self.chain: Final = RootStore(root)
        self.head = self.chain.head()
        self.certificates: Final = Certificates(genesis, root)
        self._stores: Final = dict(shards)
        self._new_shard: Final = new_shard
        self._states: Final = {
            shard_id: open_shard(store, genesis, shard_id) for shard_id, store in shards.items()
        }

    def add(self, given: SignedBlock) -> None:
        """Execute and store `given` as the next block. Raises InvalidInput if it is invalid, and ExecutionFault."""
        block, parent = given.root, self.head
        for shard_id, built in self._execute(given).items():
            store = self._stores[shard_id]
            # `finish` writes the hashes of the root blocks, which only a running shard reads.
            batch = commit_batch(store, block.number, (), built, is_contiguous=True)
            # Like a running shard, keep the states after the last certificate.
            if self.certificates.has_members:
                batch[FINALIZED_KEY] = encode_epoch(Epoch(max(0, self.certificates.certified - 1)))
            store.write(batch, sync=False)
            self._states[shard_id].commit(built.state)
        self.root.write(block_batch(block) | signature_batch(given.signature), sync=False)
        self.head = block
        self.certificates.authority = self.certificates.authority.after_valid(block)
        if block.shard_count != parent.shard_count:
            for shard_id in map(ShardId, range(parent.shard_count)):
                self._split(shard_id, block)

    def certify(self, certificate: Certificate) -> None:
        """Verify and store the members' `certificate` of an imported block, unless a later one is stored.

        It isn't stored either if an earlier change of the members still lacks its certificate. Raises InvalidInput.
        """
        certificates = self.certificates
        if certificate.number <= certificates.certified:
            return
        certificates.authority.check_certificate(certificate)
        if self.chain.hash_of(certificate.number) != certificate.statement.block_hash:
            raise InvalidInput(
                f"the members have certified a different block {certificate.number}"
            )
        if certificate.number <= (certificates.next_boundary or certificate.number):
            self.root.write(certificates.add(certificate), sync=False)

    def finish(self) -> None:
        """Record the root chain's head and its recent hashes in every shard. Raises Corrupt."""
        for store in self._stores.values():
            detach(store, self.chain, self.head.number)

    def _execute(self, given: SignedBlock) -> Mapping[ShardId, BuiltBlock]:
        """Validate `given` on the current states, and return its executed shard blocks. Raises InvalidInput."""
        block, parent, built = given.root, self.head, {}
        violation = find_root_block_error(self.genesis, block, parent)
        if not violation and block.participants:
            epoch = EpochImport(self.genesis, self.chain, block, parent, given.bodies)
            violation, built = epoch.execute_and_find_error(self._states), epoch.built
        elif not violation:
            violation = find_result_error(block, parent, {}, Wei(0))
        if violation:
            raise InvalidInput(f"block {block.number} is invalid: {violation}")
        return built

    def _split(self, shard_id: ShardId, block: RootBlock) -> None:
        """Apply the split in `block` to `shard_id`: copy its database, and make each copy one half."""
        store, state = self._stores[shard_id], self._states[shard_id]
        whole = state.place
        half_id = whole.halves()[1].shard_id
        half = self._stores[half_id] = self._new_shard(half_id)
        write_in_pieces(half, store.scan(b"", b"\xff"))
        half.write(child_batch(whole, block.number), sync=False)
        store.write(parent_batch(whole), sync=False)
        state.divide(block.shard_count)
        self._states[half_id] = open_shard(half, self.genesis, half_id)
