"""One shard's part in spreading an existing contract (`chain.live_spreading`).

Words reach the storage partitions as row credits, which lane 3 delivers and followers check. While the contract is
plain, this holds after every block, modulo 2^256:

    word in the part + word in the outbox  =  the contract's word, for a slot up to the cursor
                                              0,                   for any later slot

The *outbox* is an account in the contract's shard. It collects the changes while the step is paused, so a plain
contract never waits for another shard. A step changes nothing but ordinary accounts and words. So history, proofs,
rewinds and state sync need not know of it.
"""

from collections import Counter
from functools import cached_property
from typing import Final

from quarkparsec.chain.live_spreading import LAST_SLOT, Spreading, Stage, why_unspreadable
from quarkparsec.errors import invariant
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.state.account import Spread
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.spreading import outbox_of, part_of
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import WORD_MAX, Slot


class SpreadingRun:
    """One shard's work in one block towards spreading an existing contract's storage over its storage partitions."""

    def __init__(
        self, step: Spreading, committed: ShardState, working: WorkingState, context: BlockContext
    ) -> None:
        self.step: Final = step
        self._committed: Final = committed
        self._working: Final = working
        self._context: Final = context
        self._has_contract: Final = committed.place.owns(step.shard_key)
        self.sends_words: Final = self._has_contract and step.is_plain
        """Whether this block may copy words to the partitions, for which it needs lane 3."""

    @property
    def row_credits(self) -> Counter[bytes]:
        """The amounts that this block adds to words of the partitions and the outbox, by account ‖ slot. Read this
        only after the block's last call.
        """
        return self._copy[0] if self.sends_words else Counter()

    def finish(self) -> Spreading | None:
        """Finish the block's step in lane 4: mark the contract as spread, or clear more of its old words, if that is
        due.

        Return the new progress if the contract lives in this shard, and otherwise None.
        """
        step = self.step
        if step.switches:
            self._switch()
        if not self._has_contract:
            return None
        if step.switches:
            self._check_all_is_sent()
            return step._replace(stage=Stage.CLEARING, cursor=b"")
        return self._copy[1] if step.is_plain else self._clear()

    @cached_property
    def _copy(self) -> tuple[Counter[bytes], Spreading]:
        """The row credits for this block's copying, and the progress after them.

        They copy the contract's next words to the partitions, empty the outbox, and repeat this block's changes to
        words up to the cursor. While the step is paused (no quota), those changes go to the outbox instead.
        """
        step, amounts = self.step, Counter[bytes]()
        if not (step.cursor or self._can_spread()):
            return amounts, step._replace(stage=Stage.REFUSED)
        contract, outbox = step.contract, outbox_of(step.contract, step.shard_key)
        row = self._working.shard.row(contract)
        loaded = row.loaded
        changes = {slot: word - loaded[slot] for slot, word in row.changed_words().items()}
        if not step.quota:
            amounts.update(
                {outbox + slot: changes[slot] for slot in changes if slot <= step.cursor}
            )
            return amounts, step._replace(stage=Stage.COPYING) if amounts else step
        unsent = self._committed.words_after(outbox, b"", step.quota)
        # New slots don't count towards the quota. Otherwise a contract that grows fast enough would never be copied.
        new_count = sum([slot > step.cursor and not loaded[slot] for slot in changes])
        words, cursor = self._next_words(step.quota - len(unsent) + new_count)
        sent = {slot: change for slot, change in changes.items() if slot <= cursor}
        for slot, word in (*unsent.items(), *words.items()):
            sent[slot] = sent.get(slot, 0) + word
        amounts.update({part_of(contract, slot) + slot: amount for slot, amount in sent.items()})
        amounts.update({outbox + slot: -word for slot, word in unsent.items()})
        stage = Stage.COPIED if cursor == LAST_SLOT and len(unsent) < step.quota else Stage.COPYING
        return amounts, step._replace(stage=stage, cursor=cursor, copied=step.copied + len(words))

    def _can_spread(self) -> bool:
        """Return whether the step's contract exists under the step's shard key, and may be spread."""
        step, context = self.step, self._context
        account = self._committed.account(step.contract)
        if account is None or account.shard_key != step.shard_key or not context.any_key:
            return False
        code = self._committed.code(account.code_hash) or b""
        return why_unspreadable(step.contract, account.spread, code, context.everywhere) is None

    def _check_all_is_sent(self) -> None:
        """Raise InvariantBroken unless the partitions have every word once this block's credits are applied.

        A word that the switch leaves behind is lost for good. Followers run the same code, so they would agree.
        """
        step, credits_ = self.step, self.row_credits
        outbox = outbox_of(step.contract, step.shard_key)
        waiting = self._committed.words_after(outbox, b"", step.quota + 1)
        left = [slot for slot in waiting if (waiting[slot] + credits_[outbox + slot]) & WORD_MAX]
        invariant(
            step.cursor == LAST_SLOT and not left,
            "a contract switches only once its partitions have every word",
            contract=step.contract.hex(),
        )

    def _switch(self) -> None:
        """Mark this shard's entry of the contract as spread. That includes a forwarding pointer, because calls rely
        on its flag.
        """
        if (row := self._working.shard.contract(self.step.contract)) is not None:
            self._working.journal.overwrite(
                row, row.to_account()._replace(spread=Spread.STORAGE), {}
            )

    def _clear(self) -> Spreading:
        """Clear the next words of the original contract, and return the progress after that."""
        words, cursor = self._next_words(self.step.quota)
        self._working.journal.clear_words(self._working.shard.row(self.step.contract), words)
        stage = Stage.DONE if cursor == LAST_SLOT else Stage.CLEARING
        return self.step._replace(stage=stage, cursor=cursor)

    def _next_words(self, count: int) -> tuple[dict[Slot, int], bytes]:
        """Return up to `count` of the contract's words after the cursor, as they were before this block, and the new
        cursor.
        """
        words = self._committed.words_after(self.step.contract, self.step.cursor, count)
        return words, LAST_SLOT if len(words) < count else max(words, default=self.step.cursor)
