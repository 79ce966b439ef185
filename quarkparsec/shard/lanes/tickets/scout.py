"""Finds the addresses at which the calls of a batch will create contracts, before the batch locks anything.

An address may depend on all earlier calls, through the factory's nonce or a counter. Undone runs would all find the
same one, and only one call of each batch would succeed. So the scout makes its reconnaissance runs on a scratch
copy of the state, where each continues on the effects of the one before. It skips the run where a pattern has proved
right (`factories`).

All of this only chooses locks. If the scout is wrong, the real run misses like any other.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import ExecutionFault, InvariantBroken, Rejected
from quarkparsec.runners import dispatch
from quarkparsec.runners.outcome import NeedKeys
from quarkparsec.runners.patterns.study import STUDY_GAS_MAX
from quarkparsec.runners.prediction import Finder
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.runners.validity import gas_terms
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.predictor import function_of
from quarkparsec.shard.lanes.tickets.factories import Factories, Factory, FactoryPattern
from quarkparsec.shard.lanes.tickets.task import Task
from quarkparsec.state.account import Account
from quarkparsec.state.entry import Entry
from quarkparsec.state.journal import Journal
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.place import Place
from quarkparsec.state.readers.shard import ShardReader, as_lent
from quarkparsec.types import (
    RECIPIENT_BYTES,
    Hash32,
    LockType,
    Recipient,
    ShardKey,
    Slot,
    home_key,
)
from quarkparsec.wire.lanes import Needs


def worth_scouting(tasks: Sequence[Task], factories: Factories) -> dict[Task, Factory]:
    """Return those of a batch's `tasks` that are to be scouted, with their factories.

    A run only pays for a call that shares its function with another one, or the address at which its undone run has
    created. A call that is alone learns as much from a miss. Calls that keep missing get no run either, because the
    time for their undone runs is limited.
    """
    known = {
        task: factory
        for task in (tasks if len(factories) else ())
        if (factory := factories.get(function_of(task.transaction))) is not None
        and task.transaction.to is not None
        and task.transaction.from_key is None
    }
    callers = Counter(known.values())
    creators = Counter([task.child for task in known if task.child is not None])

    def pays(task: Task, factory: Factory) -> bool:
        is_crowded = callers[factory] > 1 or (task.child is not None and creators[task.child] > 1)
        return is_crowded and factory.credit > 0 and not task.is_likely_unpaid

    return {
        task: factory
        for task, factory in known.items()
        if factory.is_trusted or pays(task, factory)
    }


class Scout:
    """Finds the needs of one batch's calls, in the batch's order. The draft doesn't change."""

    def __init__(self, draft: BlockDraft, place: Place, caches: LaneCaches) -> None:
        self._draft: Final = draft
        self._place: Final = place
        self._stale: Final = caches.stale
        self._predictor: Final = caches.predictor
        self._journal: Final = _ScratchJournal(draft, place, caches.stale)
        self.runs = 0
        """How many calls have needed a run."""
        self._tried: Final[set[Factory]] = set()
        self._borrowed_words: Final[dict[bytes, int]] = {}
        """The stale nonces and words of other shards from which patterns have begun."""

    def needs(self, task: Task, factory: Factory) -> Needs | None:
        """Return what `task`, a call of `factory`, needs after the earlier calls. Some keys may be this shard's, and
        those that the earlier calls need may be left out. Return None if the factory has lost its credit.
        """
        journal = self._journal
        guess = factory.pattern and factory.pattern.guess(
            task.transaction, self._word, self._key_of
        )
        if guess and factory.is_trusted:
            journal.assume(guess.advanced)
            return guess.needs
        if not factory.credit:
            return None
        found, guessed = journal.run(task, task.transaction), guess.needs if guess else ()
        children, self.runs = journal.newborn, self.runs + 1
        # Only the first run can prove a pattern right, because later ones don't report the keys that they share.
        is_proof = bool(children) and factory not in self._tried
        self._tried.add(factory)
        factory.count(
            has_created=bool(children), is_right=is_proof and _covers(guessed, found, children)
        )
        call, is_wrong = task.transaction, children and not factory.is_trusted
        if is_wrong and self._predictor.is_due(call, 1, function_of(call) + b"children"):
            factory.pattern = self._study(task)
        # The run doesn't report what the guess has read before it.
        return found + guessed

    def is_outdated(self) -> bool:
        """Return whether a pattern has begun from a stale copy that has since been replaced with another value, as
        when another shard has used the factory.
        """
        if not self._borrowed_words:
            return False
        journal = _ScratchJournal(self._draft, self._place, self._stale)
        return any(journal.word(key) != word for key, word in self._borrowed_words.items())

    def _word(self, key: bytes) -> int:
        """Supply a pattern with the nonce or the stored word `key`, as the earlier calls have left it."""
        word = self._journal.word(key)
        if self._journal.accounts.is_placeholder(Recipient(key[:RECIPIENT_BYTES])):
            self._borrowed_words.setdefault(key, word)
        return word

    def _key_of(self, recipient: Recipient) -> ShardKey:
        """Return the shard key under which `recipient` is known or last seen to be a contract; else its home key."""
        contract = self._draft.state.shard.contract(recipient) or self._stale.contract(recipient)
        return home_key(recipient) if contract is None else contract.shard_key

    def _study(self, task: Task) -> FactoryPattern:
        """Run `task` on a scratch copy of its own, recording what it hashes, and derive a pattern from that."""
        journal, hashed = (
            _ScratchJournal(self._draft, self._place, self._stale),
            dict[int, bytes](),
        )
        call = task.transaction
        call = replace(call, gas_limit=min(call.gas_limit, STUDY_GAS_MAX))
        needs = journal.run(task, call, Trial(hashed=hashed))
        children = [child.recipient for child in journal.newborn]
        words = {
            key: (old, journal.word(key))
            for key, old in journal.originals.items()
            # The children's words explain nothing about their addresses.
            if key[:RECIPIENT_BYTES] not in children
        }
        keys = [call.to or call.sender, *children, *[need.key for need in needs]]
        # A pattern keeps the init codes, and a shard keeps thousands of patterns.
        limit = self._draft.context.permissions.initcode_size_limit
        preimages = hashed.values() if sum(map(len, hashed.values())) <= limit else ()
        finder = Finder(call, keys, preimages, words, journal.creators)
        return FactoryPattern(finder, children, needs)


def _covers(guessed: Needs, found: Needs, children: Sequence[Entry]) -> bool:
    """Return whether the `guessed` locks suffice for a run that has `found` these needs and created `children`."""
    locks = {(need.key, need.lock_type) for need in guessed}
    used = [(need.key, need.lock_type) for need in found]
    used += [(child.recipient, LockType.WRITE) for child in children]
    return all(lock in locks or (lock[0], LockType.WRITE) in locks for lock in used)


class _ScratchJournal(Journal):
    """A private copy of a draft's state, with placeholders for other shards, that keeps the effects of its runs."""

    def __init__(self, draft: BlockDraft, place: Place, stale: StaleCopies) -> None:
        state = draft.context.working_state(_DraftSource(draft.state.shard), place, stale)
        state.borrowed.keep_for_leg()
        super().__init__(state.borrowed, state.journal.contracts)
        self.creators: Final[dict[bytes, bytes]] = {}
        """The contracts whose addresses follow from a nonce, each with its creator."""
        self._draft: Final = draft
        self._last_nonce = Recipient(b""), 0
        """The account whose nonce was set last, and that nonce."""

    def run(self, task: Task, call: Transaction, trial: Trial = FIRST_TRIAL) -> Needs:
        """Run `call`, the transaction of `task`, as if its sender could pay. Return the placeholders that it has been
        the first to use.
        """
        context = self._draft.context
        self.begin_transaction(task.submitted.frame_key)
        self.accounts.missing.begin(is_reconnaissance=True)
        self.set_nonce(call.sender, call.nonce)
        self.add_balance(call.sender, call.gas_limit * call.max_fee_per_gas + call.value)
        try:
            outcome = dispatch.load_evm()(self, call, context, gas_terms(call, context), trial)
        except Rejected, ExecutionFault, InvariantBroken:
            return ()  # the guesses may be the cause; if not, the real run deals with it
        finally:
            self._draft.journal.faults.extend(self.faults)
            self.faults.clear()
        return outcome.needs if isinstance(outcome, NeedKeys) else ()

    def word(self, key: bytes) -> int:
        """Return the nonce of an account, or the word of a contract ‖ slot, between runs."""
        recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
        self.accounts.missing.begin(is_reconnaissance=True)
        return self.storage(recipient, slot) if slot else self.entry(recipient).nonce

    def assume(self, words: Mapping[bytes, int]) -> None:
        """Set nonces and words that `word` has read, as the run of a call would have."""
        for key, word in words.items():
            recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
            if slot:
                self.set_storage(recipient, slot, word)
            else:
                self.set_nonce(recipient, word)

    def rollback(self, checkpoint: int) -> None:
        """Undo a failed frame, or a run with an internal error. A run that has only used placeholders stays."""
        if checkpoint or self.faults:
            super().rollback(checkpoint)

    def set_nonce(self, recipient: Recipient, nonce: int) -> None:
        super().set_nonce(recipient, nonce)
        self._last_nonce = recipient, nonce

    def create_contract(
        self, recipient: Recipient, *, is_spread: bool = False, at_home: bool = False
    ) -> None:
        """Create a contract, and note its creator if it is made by CREATE. That has just advanced its nonce."""
        super().create_contract(recipient, is_spread=is_spread, at_home=at_home)
        creator, nonce = self._last_nonce
        if nonce and create_address(creator, nonce - 1) == recipient:
            self.creators[recipient] = creator


class _DraftSource:
    """A `StateSource` with a shard's own entries as its draft has them now."""

    def __init__(self, shard: ShardReader) -> None:
        self._shard: Final = shard

    def account(self, recipient: Recipient) -> Account | None:
        row = self._shard.row(recipient)
        return as_lent(row) if row.exists else None

    def storage(self, recipient: Recipient, slot: Slot) -> int:
        return self._shard.word(self._shard.row(recipient), slot)

    def code(self, code_hash: Hash32) -> bytes | None:
        return self._shard.codes.get(code_hash) or self._shard.source.code(code_hash)
