"""A submitted transaction in the shard that executes it: what its runs have found, and what has become of it."""

from collections.abc import Iterable, Mapping
from typing import Final

from quarkparsec.chain.decoded_fields import transaction_of
from quarkparsec.shard.candidate import REPEATED_MISSES, Kind, kind_by_gas
from quarkparsec.shard.txpool.debts import cost_ms, paid_run_ms
from quarkparsec.types import RECIPIENT_BYTES, LockType, Recipient, ShardKey
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, Need, is_slot
from quarkparsec.wire.lanes import Needs, NotExecuted, Obstacle, Submitted

_NOTHING_YET: Final = {WHOLE_SHARD_KEY: LockType.READ}
"""The key that every run reads: the whole shard's. So no run begins while a lock escalation holds that."""


class Task:
    """One transaction of a submission."""

    def __init__(
        self, index: int, submitted: Submitted, chain_id: int, *, is_in_turn: bool = False
    ) -> None:
        self.index: Final = index
        self.submitted: Final = submitted
        self.transaction: Final = transaction_of(
            submitted.raw, submitted.sender, submitted.fields, chain_id
        )
        self.kind: Final = Kind.IN_TURN if is_in_turn else kind_by_gas(submitted.gas_limit)
        self.needs: Final[dict[bytes, LockType]] = {}
        """The keys of other shards that the transaction is known to need, with their lock types."""
        self.places: Final[dict[Recipient, ShardKey]] = {}
        """The shard keys of those accounts, as far as they are known. All keys of an account are locked under one
        shard key."""
        self.accessed: Mapping[bytes, LockType] = _NOTHING_YET
        """The keys of this shard that its last run accessed, if another ticket held one of them."""
        self.misses = submitted.misses
        """Counts its abandoned runs, those of earlier epochs included."""
        self.is_likely_unpaid = self.misses >= REPEATED_MISSES and not is_in_turn
        """Whether the transaction has missed repeatedly and isn't in an escalation. Its undone runs then have a
        limited time budget."""
        self.has_missed = False
        """Whether a run was abandoned in this epoch."""
        self.lacking: Needs = ()
        """The keys that the last abandoned run has lacked."""
        self.has_changed_path = False
        """Whether the last abandoned run needed none of the slots that the run before it had lacked."""
        self.child: Recipient | None = None
        """The address of the first contract that the last abandoned run has created."""
        self.is_executed = False
        self.runs_ms = self.took_ms = 0.0
        """The time of all runs in this epoch, and that of the last one."""
        self.runs_gas = self.last_gas = 0
        """The gas that all runs in this epoch have used, and that of the last one."""
        self.scouted_ms = 0.0
        """The time that a scout has spent on the transaction."""
        self.predicted: list[Need] = []
        """The keys that the predictor has named for the transaction's last batch."""
        self.was_postponed = False
        """Whether a batch has already postponed it once, because the borrowed words changed its prediction."""
        self.refusal: NotExecuted | None = None
        self.need(submitted.needs)

    @property
    def cost_us(self) -> int:
        """The time that the transaction has cost without paying; negative if its fee covers more."""
        paid_ms = paid_run_ms(self.took_ms, self.last_gas, self.runs_ms, self.runs_gas)
        spent_ms = self.runs_ms + self.scouted_ms
        return int(1_000 * cost_ms(spent_ms, paid_ms if self.is_executed else None))

    def count_misses(self, count: int) -> None:
        """Add `count` to the transaction's misses, for one abandoned run."""
        self.misses += count
        self.is_likely_unpaid = self.misses >= REPEATED_MISSES and self.kind is not Kind.IN_TURN

    def miss(self, used: Needs, lacking: Needs) -> None:
        """Record an abandoned run: add the keys that it has `used` and those that it was `lacking` to the known
        needs.

        The sender's account stays under the shard key for which the transaction was signed.
        """
        slots = {need.key for need in self.lacking if is_slot(need.key)}
        # Include `lacking`: a slot that was first sought at its contract's home is lacking again.
        met = [need.key for need in used + lacking]
        self.has_changed_path = bool(slots) and slots.isdisjoint(met)
        self.has_missed, self.lacking = True, lacking
        self.need(used + lacking)
        if self.transaction.sender in self.places:
            self.places[self.transaction.sender] = self.transaction.origin_key

    def keep_needs(self, keys: Iterable[bytes]) -> None:
        """Forget all known needs of the transaction except `keys`."""
        for key in self.needs.keys() - keys:
            del self.needs[key]

    def need(self, needs: Iterable[Need]) -> None:
        """Add `needs` to the transaction's known needs. Each key keeps its strongest lock."""
        for need in needs:
            self.places[need.recipient] = need.shard_key
            if self.needs.get(need.key) is not LockType.WRITE:
                self.needs[need.key] = need.lock_type

    def known_needs(self) -> Needs:
        places, locks = self.places, self.needs.items()
        return tuple(
            [
                Need(key, places[Recipient(key[:RECIPIENT_BYTES])], lock_type)
                for key, lock_type in locks
            ]
        )

    def refuse(
        self, obstacle: Obstacle, reason: str = "", key: ShardKey | None = None, progress: int = 0
    ) -> None:
        """Record that the transaction is left out of this block because of `obstacle`, with what its runs have found,
        for its pool.

        `key`: the shard key under which it must run instead. `progress`: how many of the keys that were known before
        its escalation it has used again.
        """
        self.refusal = NotExecuted(
            self.index,
            obstacle,
            needs=self.known_needs() if self.has_missed else (),
            reason=reason,
            shard_key=key,
            misses=self.misses,
            progress=progress,
        )
