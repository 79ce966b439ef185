"""The stages of an online migration that spreads an existing contract. A chain spreads one contract at a time.

    COPYING <──> COPIED ──> CLEARING ──> DONE
       └──> REFUSED

The contract stays plain while its slots are copied into its storage partitions, and becomes spread at the end of a
single block. So no reader ever meets a contract that is half spread (docs/internals/specification/spreading.md).

The record has two uses. In a shard block, it is the *step*: the progress before the block, and the block's quota. In
the summary of the contract's shard, it is the progress after the block. No shard's database keeps it otherwise, so
whatever brings a node to a root block also brings it to the right step.
"""

from collections.abc import Container
from enum import IntEnum
from typing import Final, NamedTuple

from quarkparsec.chain.permissions.roles import ROLE_CONTRACTS
from quarkparsec.codec import rlp
from quarkparsec.codec.plurals import counted
from quarkparsec.errors import InvalidInput
from quarkparsec.state.account import RESERVED_BYTE, Spread
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import RECIPIENT_BYTES, SLOT_BYTES, Recipient, ShardId, ShardKey, shard_of

QUOTA_MAX: Final = 8_192
"""The highest quota. Nobody pays gas for these slots, and clearing so many takes a shard some seconds."""

LAST_SLOT: Final = b"\xff" * SLOT_BYTES

STAGE_NAMES: Final = "copying", "clearing"
"""The stages as operators see them: before the contract becomes spread, and after."""


class Stage(IntEnum):
    """What the next step does."""

    COPYING = 0
    """The contract is plain. Its partitions get the next slots, and all changes of the slots copied so far."""
    COPIED = 1
    """The partitions have every word, so the next step with a quota makes the contract spread."""
    CLEARING = 2
    """The contract is spread. Its own storage, which nobody reads any more, is being deleted."""
    DONE = 3
    REFUSED = 4
    """The account can't be spread, and nothing has changed."""


class Spreading(NamedTuple):
    """The progress of moving one contract's storage out of its own shard, into partitions in all shards."""

    contract: Recipient
    shard_key: ShardKey
    stage: Stage = Stage.COPYING
    cursor: bytes = b""
    """The last slot that this stage has covered; b"" before the first."""
    copied: int = 0
    """How many slots have been copied."""
    quota: int = 0
    """How many slots the block may copy or clear. With 0, the step is paused, and needs no other shard."""

    @property
    def has_ended(self) -> bool:
        return self.stage >= Stage.DONE

    @property
    def is_plain(self) -> bool:
        """Whether the contract's own storage is still authoritative, and its partitions are only a copy."""
        return self.stage <= Stage.COPIED

    @property
    def switches(self) -> bool:
        """Whether this step is the cutover, after which all shards use the contract's storage partitions."""
        return self.stage is Stage.COPIED and self.quota > 0

    @property
    def stage_name(self) -> str:
        """The stage of a spreading that is under way, as operators see it."""
        return STAGE_NAMES[not self.is_plain]

    def percent(self, stored: int | None) -> int:
        """Return the progress of the stage under way, from 0 to 99. `stored` is the estimated number of slots in the
        contract's own storage, or None if that isn't known yet."""
        if stored is None:
            return 0
        done, total = (
            (self.copied, stored) if self.is_plain else (self.copied - stored, self.copied)
        )
        return min(99, max(0, 100 * done // max(1, total)))

    def text(self, stored: int | None) -> str:
        """Return the progress as the rest of a sentence that begins with the contract's address. `stored` is the
        estimated number of slots in its own storage, or None."""
        percent, slots = self.percent(stored), counted(self.copied, "slot")
        if self.is_plain:
            return f"is being copied to all shards: {percent} % done, {slots} so far"
        if self.stage is Stage.CLEARING:
            return f"is spread, and its old storage is being cleared: {percent} % done"
        return f"is spread: {slots} moved" if self.stage is Stage.DONE else "can't be spread"

    def shard(self, shard_count: int) -> ShardId:
        """Return the shard in which the contract lives."""
        return shard_of(self.shard_key, shard_count)

    def encode(self) -> bytes:
        """Return rlp([contract, shard key, stage, cursor, copied, quota])."""
        return rlp.encode_sequence(
            rlp.encode_bytes(field) if isinstance(field, bytes) else rlp.encode_scalar(field)
            for field in self
        )

    @classmethod
    def from_item(cls, item: rlp.Item) -> Spreading:
        """Read what `encode` wrote. Raises InvalidInput for anything else."""
        match item:
            case [bytes(contract), key, stage, bytes(cursor), copied, quota] if (
                len(contract) == RECIPIENT_BYTES
                and len(cursor) in (0, SLOT_BYTES)
                and rlp.scalar(stage) <= max(Stage)
                and rlp.scalar(quota) <= QUOTA_MAX
            ):
                return cls(
                    Recipient(contract),
                    ShardKey(rlp.scalar(key, bits=32)),
                    Stage(rlp.scalar(stage)),
                    cursor,
                    rlp.scalar(copied, bits=64),
                    rlp.scalar(quota),
                )
        raise InvalidInput("the record of a contract's spreading is malformed")


def step_for(step: Spreading | None, shard_id: ShardId, shard_count: int) -> Spreading | None:
    """Return `step`, the epoch's step in migrating a contract's storage, if shard `shard_id` must record it.

    The contract's own shard records every step, and all shards record the cutover. Otherwise this returns None.
    """
    return step if step and (step.switches or step.shard(shard_count) == shard_id) else None


def why_unspreadable(
    contract: Recipient, spread: Spread, code: bytes, everywhere: Container[Recipient]
) -> str | None:
    """Return why the storage of `contract` can't be divided among the shards, or None if it can.

    The text continues a sentence that begins with the address. `spread` and `code` are from the contract's account,
    and `everywhere` has the predeploys that run in every shard.
    """
    if contract in ROLE_CONTRACTS or contract == HISTORY_ADDRESS or contract in everywhere:
        return "is one of the chain's own contracts"
    if not code:
        return "has no code"
    if spread is Spread.STORAGE:
        return "is spread already"
    if code[0] == RESERVED_BYTE:
        return "is a contract in Lua, or a user who delegates to code"
    return None
