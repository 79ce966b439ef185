"""Fraud proof verification: checks a follower's evidence against a producer, using only this node's own chain.

An accused block is executed on this node's state before it, by the code with which a follower imports it.
"""

from collections.abc import Callable, Mapping

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import (
    BlockSignature,
    SignedBlock,
    is_bound,
)
from quarkparsec.codec.quantities import data
from quarkparsec.errors import (
    Corrupt,
    InvalidInput,
    PrunedHistory,
    Rejected,
    Unavailable,
    UnknownRules,
)
from quarkparsec.maintenance.audit.findings import Findings
from quarkparsec.maintenance.audit.importing import EpochImport
from quarkparsec.maintenance.audit.replaying import ClusterReplay
from quarkparsec.maintenance.audit.tables import oldest_readable_state
from quarkparsec.network.block_range import (
    BlockRange,
    authenticate,
    check_signed_headers,
    range_bytes_max,
)
from quarkparsec.network.evidence import Evidence, common_signer, invalid_block, two_histories
from quarkparsec.primitives.progress import Track
from quarkparsec.primitives.store import Reader, Store
from quarkparsec.root.blocks import is_swept
from quarkparsec.root.importing.importer import find_root_block_error
from quarkparsec.root.signers.authority import NO_PRODUCER
from quarkparsec.root.signers.tenures import stored_authority
from quarkparsec.root.store import RootStore
from quarkparsec.state.shard_state import ShardState
from quarkparsec.types import Epoch, Recipient, ShardId


class EvidenceChecker:
    """Verifies evidence against a producer. The node's shards must be at the head of its root chain."""

    def __init__(
        self,
        genesis: Genesis,
        root: Reader,
        shards: Mapping[ShardId, Reader],
        empty_store: Callable[[ShardId], Store],
        track: Track,
    ) -> None:
        self._genesis, self._chain, self._shards = genesis, RootStore(root), shards
        self._root, self._empty_store, self._track = root, empty_store, track

    def check(self, evidence: Evidence, trusted: Recipient | None = None) -> Evidence:
        """Verify a claim that a producer has signed an invalid block or two histories, on this node's own chain.

        Returns `evidence` as rebuilt from this node's results. `trusted` is the signer of the blocks whose rules name
        no producer. Raises Rejected if the evidence proves nothing, and Unavailable if this node can't decide.
        """
        if evidence.chain != data(self._genesis.hash):
            raise Unavailable("the evidence is about another chain than this node's")
        try:
            block_range = BlockRange.unpack(evidence.batch, range_bytes_max(len(self._shards)))
            authority = stored_authority(self._genesis, self._root)
            if (first := authority.producer_of(0) or trusted) is None:
                raise Rejected(NO_PRODUCER)
            if evidence.kind == "invalid block":
                return self._check_block(block_range, first)
            ours = BlockSignature.decode(evidence.signature)
            signer, _ = common_signer(self._genesis, ours, block_range)
            is_producer = signer == first or authority.was_ever_producer(signer)
            if not is_producer and (head := self._chain.head_number()) < ours.number:
                raise Unavailable(
                    f"this node ends at block {head}, so it doesn't know the producer of block {ours.number}"
                )
            if not is_producer:
                raise Rejected(f"{data(signer)} has never been the producer of this chain")
            return two_histories(self._genesis, ours, block_range)
        except UnknownRules as error:
            raise Unavailable(str(error)) from error
        except InvalidInput as error:
            raise Rejected(str(error)) from error

    def _check_block(self, block_range: BlockRange, trusted: Recipient) -> Evidence:
        """Validate and execute the first block of `block_range`, and return the evidence that it is invalid.

        Raises Rejected if it is valid or its bodies aren't signed, and Unavailable if this node lacks its parent.
        """
        header = check_signed_headers(self._genesis, block_range).headers[0]
        parent = self._chain.block_by_hash(header.parent_hash)
        if parent is None or parent.number < self._chain.oldest():
            raise Unavailable(
                f"this node doesn't have the block before the accused block {header.number}"
            )
        blocks = authenticate(self._genesis, trusted, parent, block_range, with_bodies=1)
        violation: str | None = find_root_block_error(self._genesis, blocks[0].root, parent)
        if not violation and not is_bound(blocks[0].root):
            raise Rejected(f"block {header.number} names no producer, so its bodies aren't signed")
        violation = violation or self._find_execution_error(blocks[0], parent)
        if not violation:
            raise Rejected(f"block {header.number} is valid")
        return invalid_block(self._genesis, blocks, violation)

    def _find_execution_error(self, given: SignedBlock, parent: RootBlock) -> str | None:
        """Execute `given` on the state after `parent`. Return why it is invalid, or None if it is valid."""
        try:
            epoch = EpochImport(self._genesis, self._chain, given.root, parent, given.bodies)
        except InvalidInput as error:
            return str(error)
        return epoch.execute_and_find_error(self._states_after(parent))

    def _states_after(self, block: RootBlock) -> Mapping[ShardId, ShardState]:
        """Return the shards' states after `block`: from their history if that is kept, or else by a full replay."""
        chain, findings = self._chain, Findings()
        oldest = oldest_readable_state(chain, self._shards)
        first = (
            block.number
            if is_swept(block) and oldest <= block.number
            else self._genesis.first_block
        )
        if chain.first_kept() and first != block.number:
            raise PrunedHistory(f"this node doesn't have the state after block {block.number}")
        replay = ClusterReplay(
            self._genesis, chain, self._shards, self._empty_store, findings, Epoch(first)
        )
        for number in self._track("blocks run again", range(first + 1, block.number + 1)):
            replay.follow(chain.require(number), chain.require(number - 1))
        if findings.count:
            raise Corrupt(f"this node's own chain is corrupt {findings.first()}")
        return replay.states
