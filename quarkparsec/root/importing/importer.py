"""Block import: a follower's epochs. They run like the producer's, but the plan and the shards' bodies come from a
signed block.

So the master builds the root block itself, from what its own shards have executed, and commits it only if it is the
signed one. Summaries, fees, the supply, the order and every root are right by construction.

An invalid block is *refuted*: the master drops it and all after it, and stays where it is. A block that a shard
fails to execute may be valid, so it waits until the shard is back, unless another shard finds it invalid.

A block from the future of the follower's clock isn't invalid either. It waits until its time has come.

Empty blocks need no shard, so many in a row are written at once.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.chain.block import RootBlock, ShardSummary
from quarkparsec.chain.commitments import EMPTY_LISTS, ListRoots
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import differences
from quarkparsec.chain.signed import BlockSignature, SignedBlock, is_bound
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.limits import BLOCK_HASH_WINDOW
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import WriteBatch
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.epoch_plan import EpochPlan, lack_excerpts
from quarkparsec.root.importing.relay import relay
from quarkparsec.root.importing.successor import check_successor, plan_of, stated_load
from quarkparsec.root.shard_tracker import ShardTracker
from quarkparsec.root.states import AwaitingLane, AwaitingSeals, Refuted
from quarkparsec.root.store import block_batch, copied_signatures, signature_batch
from quarkparsec.types import ShardId, Wei
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.epoch import (
    Down,
    ExcerptsMade,
    ExcerptsRelayed,
    GivenBlock,
    Preview,
    Round,
    Tickets,
)

QUEUED_RANGES_MAX: Final = 3
"""Block ranges that may wait: one is executed, and the next one is read ahead, while the third arrives."""

WHOLE_LEGS_BYTES_MAX: Final = 2**14
"""Every shard gets all legs of a block if they are this small: decoding them takes about as long as the round trip
for excerpts would."""

_NO_TICKETS: Final = Tickets(0, 0, 0)

UNPREVIEWED_BYTES_MAX: Final = 2**12
"""A shard block up to this size is sent ahead only if excerpts are exchanged for it."""

DIVIDED_AHEAD_BYTES_MAX: Final = 2**20
"""The maximum size of a shard's legs for which it makes excerpts one block ahead. Its worker thread is busy then, so
this blocks its event loop for about 30 ms."""


class Importer:
    """A follower's queue of signed blocks that wait for import, in the leading master."""

    def __init__(self, genesis: Genesis, effects: Effects[Any]) -> None:
        self._genesis: Final = genesis
        self._effects: Final = effects
        self._queue: Final[deque[SignedBlock]] = deque()
        self._ahead: tuple[SignedBlock, Previews] | None = None
        """The block after the one that is being executed, with its previews."""
        self._range_count = 0
        """The number of queued ranges. Invariant: it equals the number of blocks in `_queue` that have a
        signature."""
        self._highest = 0
        """The last block that a source claims to have."""
        self.failure = ""
        """Why the last attempt to import the next block failed, although the block may be valid."""
        self.latest_s = 0
        """The latest timestamp that may be imported now."""
        self.early: RootBlock | None = None
        """The next block, while it waits because its timestamp is after `latest_s`."""
        self.holds: Callable[[RootBlock], bool] = lambda _: False
        """Whether a block must wait for the members (`members.attester.InheritedChanges`). The role sets this."""
        self.held: RootBlock | None = None
        """The next block, while it waits because of `holds`."""

    @property
    def is_stalled(self) -> bool:
        """Whether the next block waits for its timestamp (`early`) or for the members (`held`). Either can last
        indefinitely."""
        return bool(self.early or self.held)

    def tip(self, head: RootBlock) -> RootBlock:
        """Return the last queued block, or `head` if the queue is empty. The next block range must continue from
        it."""
        return self._queue[-1].root if self._queue else head

    @property
    def range_count(self) -> int:
        """How many block ranges wait, wholly or in part."""
        return self._range_count

    @property
    def waiting(self) -> Sequence[SignedBlock]:
        """The blocks that wait, in order."""
        return self._queue

    def is_last(self, block: RootBlock) -> bool:
        """Return whether `block` is the newest known block: none after it is queued, or claimed by a source."""
        return block.number >= max(self._highest, self.tip(block).number)

    def add(self, head: RootBlock, blocks: Sequence[SignedBlock], highest: int) -> None:
        """Queue the authenticated range `blocks` if it continues from the last queued block, or from `head`.
        Otherwise another source was faster, and it is ignored. `highest` is the last block that its source claims to
        have."""
        if blocks[0].root.header.parent_hash == self.tip(head).hash:
            self._queue.extend(blocks)
            self._range_count, self._highest = self._range_count + 1, highest

    def clear(self) -> None:
        """Drop all queued blocks, and reset the reasons for waiting."""
        self._queue.clear()
        self._ahead = None
        self._range_count, self.failure, self.early, self.held = 0, "", None, None

    def empty_blocks(self, head: RootBlock) -> list[SignedBlock]:
        """Return the valid empty blocks at the front of the queue, which can be written after `head` without any
        shard. Stop at a block that has participants, changes the rules, splits the shards or is from the future."""
        found: list[SignedBlock] = []
        for given in islice(self._queue, BLOCK_HASH_WINDOW):
            root, parent = given.root, found[-1].root if found else head
            is_same = root.rules is not None and root.rules == parent.rules == root.next_rules
            if root.participants or not is_same or root.shard_count != parent.shard_count:
                break
            if self._is_early(root, parent):
                break
            if find_root_block_error(self._genesis, root, parent) or find_result_error(
                root, parent, {}, Wei(0)
            ):
                break
            found.append(given)
        return found

    def next_plan(self, head: RootBlock, shards: ShardTracker, round_: Round) -> EpochPlan | None:
        """Return the plan of the epoch that imports the next queued block. Return None if there is no block, or it
        must wait, needs an absent shard or is invalid. An invalid block is also refuted."""
        if not self._queue:
            return None
        root = self._queue[0].root
        self.early = root if self._is_early(root, head) else None
        self.held = root if self.holds(root) else None
        if self.is_stalled:
            return None
        needed = root.participants if root.shard_count == head.shard_count else range(len(shards))
        if set(needed) & set(shards.away):
            return None
        if fault := find_root_block_error(self._genesis, root, head):
            self.refute(fault, is_in_root=True)
            return None
        try:
            blocks = self._first_blocks()
        except InvalidInput as error:
            self.refute(str(error))
            return None
        plan = given_plan(self._queue[0], head, round_, blocks)
        return self._with_previews(plan, head) if len(self._queue) > 1 else plan

    def take_excerpts(self, made: ExcerptsMade) -> None:
        """Collect what one shard has extracted from its part of the next block for the other shards (the legs that
        concern them), and relay these excerpts once every shard has `made` its own."""
        for message in self._ahead[1].take(made) if self._ahead else ():
            self._effects.send(message)

    def _first_blocks(self) -> dict[ShardId, GivenBlock]:
        """Return the shard blocks of the first queued block, reusing those that were prepared for its preview. Raises
        InvalidInput."""
        ahead, self._ahead = self._ahead, None
        if ahead and ahead[0] is self._queue[0]:
            return ahead[1].blocks
        return _shard_blocks(self._queue[0], has_excerpts=True)

    def _with_previews(self, plan: EpochPlan, head: RootBlock) -> EpochPlan:
        """Return `plan` with previews, which send the shards their parts of the second queued block ahead of time. If
        that block is malformed, return `plan` unchanged: the block's own epoch will refute it."""
        following = self._queue[1]
        with suppress(InvalidInput):
            blocks = _shard_blocks(following, has_excerpts=True)
            self._ahead = following, (previews := Previews(plan, head.shard_count, blocks))
            return plan._replace(previews=previews.messages)
        return plan

    def _is_early(self, block: RootBlock, parent: RootBlock) -> bool:
        """Return whether `block` is from the future. One with its parent's timestamp never is."""
        return block.header.timestamp > max(self.latest_s, parent.header.timestamp)

    def refute(self, reason: str, *, is_in_root: bool = False) -> None:
        """Announce that the next block is invalid because of `reason`, and clear the queue.

        `is_in_root`: the error is in the root block, which the signature covers. An error in a shard's body may
        instead come from a source that has altered it.
        """
        end = next(index for index, signed in enumerate(self._queue) if signed.signature)
        blocks = tuple(islice(self._queue, end + 1))
        self._effects.announce(Refuted(blocks, reason, is_in_root or is_bound(blocks[0].root)))
        self.clear()

    def fail(self, down: Down) -> None:
        """Record in `failure` that the shard in `down` has stopped while it imported the next block."""
        if self._queue:
            number = self._queue[0].root.number
            self.failure = f"shard {down.shard_id} can't import block {number}: {down.reason}"

    def batch(self, last: RootBlock) -> WriteBatch:
        """Return the rows that store the queued blocks up to `last`, with their signatures."""
        rows: WriteBatch = {}
        for given in islice(self._queue, last.number + 1 - self._queue[0].root.number):
            rows |= block_batch(given.root) | signature_batch(given.signature)
        return rows

    def keep_signature(self, signature: BlockSignature) -> None:
        """Store the signature of a block that was imported without one."""
        self._effects.persist(copied_signatures([signature.encode()]), sync=True)

    def committed(self, head: RootBlock) -> None:
        """Remove the blocks up to `head`, which are durable, from the queue."""
        self.failure, self.early = "", None
        while self._queue and self._queue[0].root.number <= head.number:
            if self._queue.popleft().signature is not None:
                self._range_count -= 1


def find_root_block_error(genesis: Genesis, block: RootBlock, parent: RootBlock) -> str | None:
    """Return why the root `block` is invalid regardless of its shards' execution, or None if it is valid."""
    found: list[str] = []
    try:
        check_successor(block, parent, genesis, found.append)
    except InvalidInput as error:
        found.append(str(error))
    return found[0] if found else None


def given_plan(
    given: SignedBlock,
    parent: RootBlock,
    round_: Round,
    blocks: Mapping[ShardId, GivenBlock] | None = None,
) -> EpochPlan:
    """Return the plan of an epoch that re-executes the signed block `given` after `parent`. `blocks` is what each
    shard is sent; by default, its own block with all shards' legs. Raises InvalidInput."""
    root = given.root
    blocks = _shard_blocks(given, has_excerpts=False) if blocks is None else blocks
    tickets = dict.fromkeys(root.participants, _NO_TICKETS)
    return plan_of(root, parent)._replace(round=round_, tickets=tickets, given=root, blocks=blocks)


def _shard_blocks(given: SignedBlock, *, has_excerpts: bool) -> dict[ShardId, GivenBlock]:
    """Split the bodies of `given` into what each participant is sent. With `has_excerpts`, large legs go only to
    their own shard, and the others get excerpts later. Raises InvalidInput."""
    root = given.root
    fields = {
        shard_id: rlp.split_list(rlp.wrap_list(body))
        for shard_id, body in zip(root.participants, given.bodies, strict=True)
    }
    if any(len(parts) != 4 for parts in fields.values()):
        raise InvalidInput("the body of a shard block must have four fields")
    legs = {shard_id: parts[1] for shard_id, parts in fields.items()}
    is_whole = not has_excerpts or sum(map(len, legs.values())) <= WHOLE_LEGS_BYTES_MAX
    return {
        shard_id: GivenBlock(
            root.summaries[shard_id].header, entries, fees, legs if is_whole else {shard_id: own}
        )
        for shard_id, (entries, own, fees, _) in fields.items()
    }


def find_reported_violation(now: AwaitingLane) -> str | None:
    """Return the first violation that a shard has found, or None. It counts even if other shards couldn't answer."""
    for shard_id, ended in sorted(now.ended.items()):
        if ended.fault:
            return f"shard {shard_id}: {ended.fault}"
    return None


def find_lane_error(now: AwaitingLane, due: AwaitingSeals) -> str | None:
    """Return why the imported block is invalid after its last lane, or None: a shard has reported a violation, or has
    credited the coinbase other fees than `due` assigns to it."""
    if fault := find_reported_violation(now):
        return fault
    for shard_id, ended in sorted(now.ended.items()):
        credited, wanted = from_amount(ended.credited), due.fees.get(shard_id, 0)
        if credited != wanted:
            return f"shard {shard_id}: the coinbase was credited {credited}, but {wanted} was due"
    return None


def find_result_error(
    block: RootBlock,
    parent: RootBlock,
    summaries: Mapping[ShardId, ShardSummary],
    fees: Wei,
    roots: ListRoots = EMPTY_LISTS,
) -> str | None:
    """Return how `block` differs from the root block that its shards' execution gives, or None if they are equal."""
    built = build_root_block(
        parent,
        plan_of(block, parent),
        summaries,
        fees,
        demand=block.demand,
        load=stated_load(block),
        splits=block.shard_count != parent.shard_count,
        roots=roots,
        upcoming=block.upcoming,
    )
    if built == block:
        return None
    for found, due in zip(block.summaries, built.summaries, strict=True):
        for name in (name for name in found._fields if getattr(found, name) != getattr(due, name)):
            return f"shard {found.shard_id}: the summary has the wrong {name.replace('_', ' ')}"
    if block.fees_pending != built.fees_pending:
        return f"{block.fees_pending} in fees is pending, but {built.fees_pending} should be"
    return next(differences(block.header, built.header), "the epoch gives another root block")


class Previews:
    """The shards' blocks of the epoch after the open one, for pipelining in a follower that catches up.

    While the shards execute a block, they get the next one, and exchange its excerpts. That depends only on the
    next block's bytes, and no epoch waits for it. If a shard doesn't answer, perhaps because its legs are invalid,
    that block's own epoch has the barrier for excerpts, and reports the error.
    """

    def __init__(
        self, plan: EpochPlan, shard_count: int, blocks: dict[ShardId, GivenBlock]
    ) -> None:
        """`plan` and `shard_count` are those of the open epoch."""
        self.blocks: Final = blocks
        """The shard blocks of the next epoch. Their excerpts are added once all shards have sent theirs."""
        self._round: Final = plan.round
        self._made: Final[dict[ShardId, ExcerptsMade]] = {}
        exchanges = _can_exchange(plan, shard_count, blocks)
        participants = tuple(sorted(blocks)) if exchanges else ()
        self.messages: Final = tuple(
            [
                Preview(shard_id, plan.round, block, participants, shard_count)
                for shard_id, block in blocks.items()
                if exchanges or (shard_id in plan.blocks and _is_large(shard_id, block))
            ]
        )

    def take(self, made: ExcerptsMade) -> list[ExcerptsRelayed]:
        """Store the excerpts that one shard has `made`. Once all shards have sent theirs, return the messages that
        relay them to their receivers; until then, return []."""
        is_awaited = made.shard_id in self.blocks and made.shard_id not in self._made
        if made.round != self._round or not is_awaited:
            return []
        self._made[made.shard_id] = made
        if len(self._made) < len(self.blocks):
            return []
        relayed, messages = relay(self._made.values()), []
        for shard_id, block in self.blocks.items():
            excerpts = relayed.get(shard_id, {})
            self.blocks[shard_id] = replace(block, excerpts=excerpts)
            messages.append(ExcerptsRelayed(shard_id, self._round, excerpts))
        return messages


def _can_exchange(plan: EpochPlan, shard_count: int, blocks: dict[ShardId, GivenBlock]) -> bool:
    """Return whether the shards can exchange the excerpts of the next `blocks` during the open epoch `plan`: they
    need excerpts, all of them take part in `plan`, it doesn't split them, and their legs are small enough."""
    return (
        lack_excerpts(blocks)
        and blocks.keys() <= plan.blocks.keys()
        and plan.given is not None
        and plan.given.shard_count == shard_count
        and max(len(block.legs[shard_id]) for shard_id, block in blocks.items())
        <= DIVIDED_AHEAD_BYTES_MAX
    )


def _is_large(shard_id: ShardId, block: GivenBlock) -> bool:
    return len(block.entries) + len(block.legs[shard_id]) > UNPREVIEWED_BYTES_MAX
