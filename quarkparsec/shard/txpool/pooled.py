"""A pooled transaction, which lane 1 orders and executes in the same form, and its label.

The *label* declares, before the transaction runs, which keys of the shard's state it touches:

    payment to an account       sender and recipient
    call with an access list    sender, target, and the listed accounts and slots
    anything else               the whole shard

A key is a recipient (its account and code) or recipient ‖ slot. The coinbase and the precompiled contracts are warm
in every transaction, so the journal doesn't record access to them. One key represents all their accounts, and it is
in the label of every transaction that may run code, unless that label is the whole shard.
"""

from typing import Final

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.transaction import Transaction, warm_keys
from quarkparsec.ordering.messages import TransactionCandidate
from quarkparsec.ordering.program import NO_KEYS, WHOLE_SHARD, Key, Keys, Label
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.state.journal import Journal
from quarkparsec.types import Epoch, Hash32, Recipient

NO_RANK: Final = 2**62
"""The priority of a transaction that isn't in the fair queue. It sorts after all real priorities."""

ALWAYS_WARM: Final[Key] = b""
"""The accounts of the coinbase and of the precompiled contracts."""


class Pooled(TransactionCandidate, frozen=True, gc=False):
    """A transaction with what the pool and the ordering machine need to know."""

    candidate: Candidate
    transaction: Transaction
    """A shortcut for `candidate.transaction`."""
    cost: int
    """The most it can take from its sender, in wei."""
    arrived_ms: int
    sequence: int
    """The number of its arrival, or of its last abandoned run. It breaks every tie, so the order of a block is
    deterministic."""
    arrival: int
    """The sequence number with which it entered the pool."""
    epoch: Epoch
    """The first epoch that can include it."""
    replaced: tuple[Hash32, ...] = ()
    """Earlier transactions with its nonce that were replaced without a higher price."""
    rank: int = NO_RANK
    """The fair-queue priority with which a block is offered the transaction, if it is ranked and its sender's first
    (`ranking`)."""

    @classmethod
    def of(
        cls,
        candidate: Candidate,
        rules: AdmissionRules,
        arrived_ms: int,
        sequence: int,
        epoch: Epoch,
        rank: int = NO_RANK,
    ) -> Pooled:
        """Build the pool's record of `candidate`, with its maximum cost and the label for its first run."""
        transaction = candidate.transaction
        return cls(
            transaction.hash,
            transaction.sender,
            transaction.nonce,
            label_of(candidate, rules),
            candidate,
            transaction,
            transaction.gas_limit * transaction.max_fee_per_gas + transaction.value,
            arrived_ms,
            sequence,
            sequence,
            epoch,
            (),
            rank,
        )

    @property
    def entry(self) -> BodyEntry:
        """The transaction as an entry of a block's body."""
        transaction = self.transaction
        return BodyEntry(transaction.raw, transaction.sender, self.candidate.frame_key)


def label_of(candidate: Candidate, rules: AdmissionRules) -> Label:
    """Return the label for the next run of `candidate`: the keys that it is expected to touch, or the whole shard.

    The label depends only on the candidate and `rules`. So it is a guess, and a wrong guess isn't punished: a
    transaction that touches more keys is ordered again (rule R16 of `ordering`), and so is a payment whose recipient
    turns out to be a contract. As in Ethereum, an incomplete access list only costs more gas. A block may have time
    for only one run, so a transaction that has missed keeps the whole shard as its label.
    """
    transaction, runs_code = candidate.transaction, candidate.runs_code
    to = transaction.to
    if to is None or transaction.authorizations or candidate.misses:
        return WHOLE_SHARD
    if transaction.access_list:
        return _listed(transaction, to)
    if runs_code or to in PRECOMPILES[rules.fork]:
        return WHOLE_SHARD
    keys = frozenset[Key]((transaction.sender, to))
    if rules.coinbase in keys:
        keys |= {ALWAYS_WARM}
    return Label(eager=keys, may=keys)


def is_payment(label: Label) -> bool:
    """Return whether `label` is that of a plain payment, under which no code may run."""
    return not label.is_whole and ALWAYS_WARM not in label.may


def keys_beyond(journal: Journal, label: Label) -> Keys:
    """Return the keys outside `label` that the last transaction in `journal` has touched."""
    if label.is_whole or not journal.accessed:
        return NO_KEYS
    return journal.accessed.difference(label.eager)


def with_keys(label: Label, keys: Keys) -> Label:
    """Return the label extended by these keys."""
    return label.join(_touching(keys))


def _touching(keys: Keys) -> Label:
    """Return a label for reading and perhaps writing these keys."""
    return Label(eager=keys, may=keys)


def _listed(transaction: Transaction, to: Recipient) -> Label:
    listed = [warm_keys(recipient, slots) for recipient, slots in transaction.access_list]
    return _touching(frozenset((transaction.sender, to, ALWAYS_WARM)).union(*listed))
