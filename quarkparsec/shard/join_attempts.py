"""A shard's attempts to join the cluster.

A Welcome answers exactly one attempt. It names the shard's last committed block. So the
shard learns whether its sealed block was committed: if it isn't the one named, it never will be.

A Welcome also has the hashes of the last 256 root blocks. The history contract needs more, which a shard usually has.
If not, the shard treats the Welcome as lost, and repeats its Join with the first block whose hash it lacks.
"""

from typing import Any, Final

from quarkparsec.errors import Corrupt
from quarkparsec.limits import RESEND_MS
from quarkparsec.primitives.effects import Effects
from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.blocks.sealed_record import SealedRecord
from quarkparsec.shard.shard_chain import ShardChain
from quarkparsec.shard.states import Joining
from quarkparsec.types import Epoch, Hash32, ShardId
from quarkparsec.wire import epoch as wire


class JoinAttempts:
    """Sends the Join messages of one incarnation (one start of the shard), and evaluates the master's Welcome."""

    def __init__(
        self,
        shard_id: ShardId,
        genesis_hash: Hash32,
        chain: ShardChain,
        effects: Effects[Any],
        incarnation: int,
    ) -> None:
        self._shard_id: Final = shard_id
        self._genesis_hash: Final = genesis_hash
        self._chain: Final = chain
        self._effects: Final = effects
        self.last = wire.JoinAttempt(incarnation, 0)
        """The latest attempt. Invariant: (incarnation, number) only grows, also across restarts."""

    def begin(self, now_ms: int, record: SealedRecord | None, built: BuiltBlock | None) -> Joining:
        """Send the Join of a new attempt, and return the state Joining.

        `record` is a sealed block that may have been committed, and `built` that block with its state, if still in
        memory.
        """
        self.last = wire.JoinAttempt(self.last.incarnation, self.last.number + 1)
        return self.request(now_ms, Joining(self.last, record, built))

    def request(self, now_ms: int, joining: Joining) -> Joining:
        """Send the Join for the attempt `joining`, set a timer for resending it, and return `joining`."""
        sealed = joining.record.to_message(self._shard_id) if joining.record else None
        head, block_hash = self._chain.state.head, self._chain.block_hash
        self._effects.send(
            wire.Join(
                self._shard_id,
                joining.join_attempt,
                self._genesis_hash,
                head,
                block_hash,
                sealed,
                joining.hashes_since,
            )
        )
        self._effects.wake_at(now_ms + RESEND_MS)
        return joining

    def ask_for_hashes(self, now_ms: int, joining: Joining, since: Epoch) -> Joining:
        """Resend the Join, asking for the hashes of the root blocks from `since` on. Do nothing if the attempt has
        asked for those already.
        """
        if joining.hashes_since is not None and joining.hashes_since <= since:
            return joining
        return self.request(now_ms, joining._replace(hashes_since=since))

    def committed(self, joining: Joining, welcome: wire.Welcome) -> SealedRecord | None:
        """Return the shard's sealed block if `welcome` names it as committed; None if the shard has no block to
        commit.

        Raises Corrupt if `welcome` names a block that the shard doesn't have.
        """
        if welcome.block_hash == self._chain.block_hash:
            return None
        record = joining.record
        if record is None or welcome.block_hash != record.block.hash:
            raise Corrupt("the root chain has a block that this shard has lost")
        return record
