"""The master's part in spreading an existing contract (`chain.live_spreading`): the step of each epoch.

A request lives in memory until a block has taken its first step, or until it is withdrawn. From that step on, the
root chain has the progress.
"""

from collections import OrderedDict
from collections.abc import Iterable, Sequence
from itertools import islice
from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.live_spreading import QUOTA_MAX, Spreading
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.load.fullness import least_interval_ms
from quarkparsec.root.shard_tracker import ShardTracker
from quarkparsec.root.store import EXEMPT_ROW
from quarkparsec.types import RECIPIENT_BYTES, Address, Recipient, ShardId

QUOTA_MIN: Final = 32
"""The fewest slots that a block copies or clears, even while the chain is busy with transactions."""

SLOTS_PER_MS: Final = 0.6
"""The slots that one shard may handle for each millisecond between two blocks. In a contract with a million slots,
each takes about 0.5 ms, including the compactions that it causes."""

GAS_PER_SLOT: Final = 25_000
"""A slot costs less time than so much gas of ordinary transactions, however slow the machine is."""

BUSY_CLEARING: Final = 0.6
"""The part of those slots that a busy chain clears. That takes less than a fifth of its time."""

BUSY_COPYING: Final = 0.3
"""The part of those slots that a busy chain copies. That takes less than a tenth of its time, because work that no
quota limits comes on top: new slots, and the changes of those that are copied already."""

IDLE_FACTOR: Final = 8
"""The factor by which the minimum quota grows on an idle chain. Such a step takes about as long as a busy epoch."""

IDLE_MS: Final = 2_000
"""A chain is idle if it has had no transaction for this long."""


NOT_WITH_SAME_KEY: Final = "a chain with same_key can't spread an existing contract"

EXEMPT_MAX: Final = 256
"""The contracts that an operator can exempt. Every report of the cluster's health lists them."""

WALK_MEMORY_MS: Final = 86_400_000
"""A contract stays plain for a day after a call has walked it. So a daily job protects it, and one migration doesn't
for ever."""

WALKED_MAX: Final = 16_384
"""The walked contracts that a master remembers: about 2 MB."""


def read_exempt(reader: Reader) -> tuple[Recipient, ...]:
    """Return the contracts that the operator has exempted from spreading."""
    row = reader.get(EXEMPT_ROW) or b""
    starts = range(0, len(row), RECIPIENT_BYTES)
    return tuple([Recipient(row[start : start + RECIPIENT_BYTES]) for start in starts])


def exempt_batch(contracts: Iterable[bytes]) -> WriteBatch:
    """Return the write that makes `contracts` the only ones that are exempt from spreading."""
    return {EXEMPT_ROW: b"".join(contracts)}


class WalkedContracts:
    """The contracts that calls have lately walked (`state.walks`), and that the node therefore doesn't spread."""

    def __init__(self) -> None:
        self._seen_ms: Final = OrderedDict[Recipient, int]()
        """When each was last walked, the latest last."""

    def __contains__(self, contract: object) -> bool:
        return contract in self._seen_ms

    @property
    def latest(self) -> tuple[Recipient, ...]:
        """As many of the latest as a report of the cluster's health has room for. They are sorted, so that a further
        walk of one of them changes no report."""
        return tuple(sorted(islice(reversed(self._seen_ms), EXEMPT_MAX)))

    def note(self, now_ms: int, contracts: Iterable[Recipient]) -> None:
        """Record that calls have just walked `contracts`, and forget the walks that are too old or too many."""
        seen_ms = self._seen_ms
        for contract in contracts:
            seen_ms[contract] = now_ms
            seen_ms.move_to_end(contract)
        while seen_ms and (
            len(seen_ms) > WALKED_MAX or next(iter(seen_ms.values())) <= now_ms - WALK_MEMORY_MS
        ):
            seen_ms.popitem(last=False)

    def forget(self, contract: Recipient) -> None:
        self._seen_ms.pop(contract, None)


class Spreader:
    """Decides in a producer when an existing contract's storage is spread over all shards, and how many slots each
    block moves."""

    def __init__(self, genesis: Genesis, reader: Reader, effects: Effects[Any]) -> None:
        self._genesis: Final = genesis
        self._effects: Final = effects
        self.exempt = read_exempt(reader)
        self.walked: Final = WalkedContracts()
        self._writing: Final[set[int]] = set()
        self.wanted: Spreading | None = None
        """A requested spreading that no block has begun yet. It begins with the next epoch in which all shards are
        present."""
        self._is_beginning = False
        """Whether an open round has the first step of `wanted`."""
        self.full_slaves: Sequence[str] = []
        """The slaves whose disks are full. They refuse transactions, and spreading must not use up their reserves
        either."""
        self._busy_ms: int | None = None
        """The time of the last block with transactions. A new master may face a backlog, so its first block counts,
        too."""
        self._committed_ms = 0
        self._interval_ms = 0
        """The time between the last two blocks."""

    @property
    def is_stored(self) -> bool:
        """Whether the exemptions are durable."""
        return not self._writing

    def written(self, token: int) -> None:
        """Note that a write batch is durable."""
        self._writing.discard(token)

    def note_full_slaves(self, names: Sequence[str]) -> None:
        """Record which slaves have full disks. Spreading pauses while any has."""
        self.full_slaves = names

    def set_exempt(self, head: RootBlock, contract: Recipient, is_exempt: bool) -> None:
        """Add `contract` to the stored set of contracts that are never spread, or remove it if `is_exempt` is false.
        Raises Rejected."""
        progress = head.spreading_under_way or self.wanted
        if is_exempt and progress is not None and progress.contract == contract:
            raise Rejected(f"{data(contract)} is being spread already, which can't be undone")
        exempt = {*self.exempt, contract} if is_exempt else {*self.exempt} - {contract}
        if len(exempt) > EXEMPT_MAX:
            raise Rejected(
                f"at most {EXEMPT_MAX} contracts can be exempt; "
                "`quarkparsec change-rules --no-live-spreading` keeps all as they are"
            )
        self.exempt = tuple(sorted(exempt))
        self._writing.add(self._effects.persist(exempt_batch(self.exempt), sync=True))

    def why_forbidden(self, head: RootBlock) -> str | None:
        """Return why the block after `head` may not begin to spread a contract, or None if it may."""
        if self._genesis.contract_calls != "any_key":
            return NOT_WITH_SAME_KEY
        if not (head.next_rules or self._genesis.rules).live_spreading:
            return (
                "this chain's rules don't let an existing contract spread; "
                "allow it with `quarkparsec change-rules --live-spreading`"
            )
        return None

    def want(self, head: RootBlock, contract: Address) -> None:
        """Request that `contract` be spread over all shards. Do nothing if that is under way already. Raises
        Rejected."""
        name, other = data(contract.recipient), head.spreading_under_way or self.wanted
        if other is not None and other.contract == contract.recipient:
            return
        if reason := self.why_forbidden(head):
            raise Rejected(reason)
        if contract.recipient in self._genesis.everywhere:
            raise Rejected(f"{name} has no storage, and runs in every shard already")
        if contract.recipient in self.exempt:
            raise Rejected(
                f"{name} is exempt; allow it with `quarkparsec spread {name} --no-exempt`"
            )
        if other is not None:
            raise Rejected(
                f"{data(other.contract)} is still being spread, and a chain spreads one contract at a time"
            )
        self.wanted = Spreading(*contract)

    def withdraw(self) -> None:
        """Forget the requested spreading, unless an open round may still begin it."""
        if not self._is_beginning:
            self.wanted = None

    def can_go_on(self, head: RootBlock, shards: ShardTracker) -> bool:
        """Return whether a spreading is requested or under way, and can advance now: no slave's disk is full, and the
        shards that it needs have joined. Copying needs all shards, and clearing only the contract's own."""
        if (progress := head.spreading_under_way or self.wanted) is None or self.full_slaves:
            return False
        if progress.is_plain:
            return not shards.away
        return shards[progress.shard(head.shard_count)].joined

    def next_step(
        self, head: RootBlock, shards: ShardTracker, *, has_room: bool
    ) -> Spreading | None:
        """Return the spreading step for the epoch after `head`, with its quota of slots. A spreading that can't
        advance gets a quota of 0. Return None if none has begun or can begin, or if the contract's shard is absent.

        `has_room`: whether the master's disk has free space.
        """
        progress = head.spreading_under_way
        if has_room and self.can_go_on(head, shards) and (progress := progress or self.wanted):
            self._is_beginning = progress is self.wanted
            return progress._replace(quota=self._quota(head, progress))
        is_present = progress is not None and shards[progress.shard(head.shard_count)].joined
        return progress._replace(quota=0) if progress and is_present else None

    def aborted(self) -> None:
        """Record that the open round has failed."""
        self._is_beginning = False

    def committed(self, now_ms: int, block: RootBlock) -> None:
        """Record the timing of the new root `block`, for the next quota. Drop the pending request if `block` has
        begun a spreading, or its rules forbid one."""
        self._interval_ms, self._committed_ms = now_ms - (self._committed_ms or now_ms), now_ms
        self._is_beginning = False
        if block.header.gas_used or self._busy_ms is None:
            self._busy_ms = now_ms
        if block.spreading and not block.spreading.is_plain:
            self.walked.forget(block.spreading.contract)  # an operator has spread it all the same
        if block.spreading or self.why_forbidden(block):
            self.wanted = None

    def _quota(self, head: RootBlock, progress: Spreading) -> int:
        """Return how many slots the next block may copy or clear, so that they take less than a fifth of a busy
        chain's time. A chain is calm, and gets larger steps, if its transactions take less time than such a step.

        All shards share the copying, but the contract's shard clears alone, while the others wait.
        """
        calm = max(QUOTA_MIN, SLOTS_PER_MS * least_interval_ms(self._genesis, head))
        calm *= IDLE_FACTOR if self._committed_ms >= (self._busy_ms or 0) + IDLE_MS else 1
        by_gas = head.header.gas_used / GAS_PER_SLOT
        if by_gas <= calm:
            return int(min(QUOTA_MAX, calm))
        part, shards = (
            (BUSY_COPYING, head.shard_count) if progress.is_plain else (BUSY_CLEARING, 1)
        )
        by_time = SLOTS_PER_MS * self._interval_ms * shards
        return int(min(QUOTA_MAX, max(QUOTA_MIN, part * min(by_time, by_gas))))


def shards_of_step(step: Spreading | None, shard_count: int) -> list[ShardId]:
    """Return the shards that must take part in the epoch that makes the spreading `step`.

    While slots are being copied, any shard may receive some. A paused step, and one that only clears the old storage,
    concern only the contract's own shard.
    """
    if step is None:
        return []
    needs_all = step.is_plain and step.quota
    return [*map(ShardId, range(shard_count))] if needs_all else [step.shard(shard_count)]


def step_of(block: RootBlock, parent: RootBlock) -> Spreading | None:
    """Reconstruct the spreading step that `block` must have executed: the progress in `parent`, with the quota in
    `block`. Return None if there was none. A producer chooses only the quota, and when to begin."""
    before, after = parent.spreading_under_way, block.spreading
    if before is None and after and block.rules and block.rules.live_spreading:
        before = Spreading(after.contract, after.shard_key)
    if before is None or before.shard(parent.shard_count) not in block.participants:
        return None
    return before._replace(quota=after.quota if after else 0)
