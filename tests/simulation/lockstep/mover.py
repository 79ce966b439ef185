"""A dishonest producer that chooses places: it runs a scene's transaction in every lane, under other keys of every
shard, and with each account that any shard has for an address in place of the right one.

It executes the transaction, so all legs, roots and sums of its blocks fit.
"""

from itertools import product
from typing import NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.block import encode_body
from quarkparsec.chain.legs import Credit, ExecutionLeg
from quarkparsec.chain.rules import CHECKED_PLACEMENT
from quarkparsec.development.sequencer import Sequencer, _Lender
from quarkparsec.errors import InvalidBlock, Rejected
from quarkparsec.root.importing.successor import plan_of
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.trial import FIRST_TRIAL
from quarkparsec.shard.blocks import replay
from quarkparsec.shard.lanes.frame_keys import FrameKeys
from quarkparsec.shard.lanes.legs import end_leg, include_in_leg, run_in_leg
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.state.tables import STORAGE, account_key
from quarkparsec.types import Address, Lane, home_key
from tests.simulation.lockstep.cluster import sign, state_in
from tests.simulation.lockstep.forger import epoch_of
from tests.simulation.lockstep.verdicts import shown_of


class Move(NamedTuple):
    lane: Lane
    key: int
    stand_in: Address | None = None
    """An account that the transaction is given for its recipient."""
    hides_code: bool = False
    """Whether its copy lacks the code."""
    is_careless: bool = False
    """Whether a named target is paid without a question to its home."""
    enlists_all: bool = False


class Moved(NamedTuple):
    block: object
    receipts: list
    state: dict
    late_credits: list
    """What is added to rows when the block ends, so that a further transaction wouldn't see it."""


def moves(checker, scene):
    """All moves of a scene with one transaction."""
    (candidate,), states = scene.candidates, checker.forger.states
    transaction, bodies, count = candidate.transaction, epoch_of(scene).bodies, len(states)
    (honest,) = [entry.frame_key for body in bodies for entry in body.entries]
    lent = [it.recipient for body in bodies for leg in body.legs.calls for it in leg.borrowed]
    recipients = sorted({transaction.sender, transaction.to or transaction.sender, *lent})
    keys = {*range(count), honest, honest ^ 256, *map(home_key, recipients)}
    keys |= {key for _, key in transaction.named}
    ways = (False, True) if transaction.named else (False,)
    for lane, key, is_careless in product(
        (Lane.IN_SHARD, Lane.TICKETS, Lane.TRANSFERS), sorted(keys), ways
    ):
        for enlists_all in (True, False) if lane == Lane.TRANSFERS else (True,):
            yield Move(lane, key, is_careless=is_careless, enlists_all=enlists_all)
    found = [(each, state.account(each)) for each in recipients for state in states]
    accounts = {Address(each, it.shard_key): it.has_code for each, it in found if it}
    for (address, has_code), key in product(accounts.items(), sorted({*range(count), honest})):
        for way in product({False, has_code}, ways, (False, True)):
            yield Move(Lane.TICKETS, key, address, *way)


def moved(checker, scene, move):
    """The block of a move, and what users would see after it. None if the transaction can't run like that."""
    mover = _Mover(scene, checker.forger, move)
    try:
        mover.include(scene.candidates[0].transaction)
        sealed = mover.seal()
    except InvalidBlock, Rejected, KeysNeeded:
        return None
    stores = [scene.disks[each].snapshot() for each in range(scene.parent.shard_count)]
    for shard_id, built in sealed.shards.items():
        stores[shard_id].write(built.state.batch, sync=False)
    blocks = [built.block for built in sealed.shards.values()]
    bodies = [encode_body(it.entries, it.legs, it.fees, it.sweep) for it in blocks]
    receipts = [shown_of(it) for built in sealed.shards.values() for it in built.receipts]
    return Moved(
        sign(scene.genesis, sealed.root, bodies),
        receipts,
        without_garbage(state_in(stores), len(stores)),
        late_credits_of(blocks),
    )


def late_credits_of(bodies):
    return [credit for body in bodies for credit in body.legs.row_credits]


def without_garbage(state, shard_count):
    """A state without the storage that a split has left in the other half. A shard deletes that in its own time."""

    def is_garbage(shard_id, key):
        owner = state.get((shard_id, account_key(key[1:21])))
        return key.startswith(STORAGE) and (
            owner is None or owner.shard_key % shard_count != shard_id
        )

    return {place: row for place, row in state.items() if not is_garbage(*place)}


class _Mover(Sequencer):
    def __init__(self, scene, forger, move):
        plan = plan_of(scene.block.root, scene.parent)
        super().__init__(scene.genesis, forger.states, scene.parent, plan, forger.chain.hash_of)
        self._move, self.count = move, 1
        if move.is_careless:
            context = self._opening.context._replace(revision=CHECKED_PLACEMENT - 1)
            self._opening = self._opening._replace(context=context)
        self._participants |= {self._shard_of(move.key)}
        if move.enlists_all:
            self._participants |= {*range(len(forger.states))}

    def include(self, transaction):
        lane, key = self._move[:2]
        signed = replay.BodyTransaction(transaction, key, FIRST_TRIAL)
        if lane == Lane.IN_SHARD:
            replay._run_in_shard(self._draft_at(key), signed)
        elif lane == Lane.TICKETS:
            self._include_in_leg(transaction, self._draft_at(key))
        else:
            if transaction.to is None:
                raise Rejected("it has no payee")
            replay._run_transfer(self._draft_at(transaction.origin_key), signed)
            self._participants.add(self._shard_of(transaction.origin_key))
            credit = Credit(transaction.to, key, transaction.value)
            self._draft_at(key).credits[self._shard_of(transaction.origin_key)] = (credit,)

    def _include_in_leg(self, transaction, draft):
        move, sender = self._move, transaction.sender
        first = dict([(sender, transaction.origin_key), *filter(None, [move.stand_in])])
        lender = _Lender(self._draft_at, draft.state.shard.owns, {})
        copies = [it for each in first.items() if (it := lender.account(*each))]
        if move.hides_code and (copy := lender._copies.get(move.stand_in.recipient)):
            lender._copies[copy.recipient] = replace(copy, code=b"")
            lender.code = lambda each, code=lender.code: (
                b"" if each == copy.recipient else code(each)
            )
            copies = [*lender._copies.values()]
        outcome = run_in_leg(draft, copies, transaction, move.key, lender=lender)
        if not isinstance(outcome, Done):
            raise Rejected("it doesn't run")
        # borrows what a follower will ask for
        FrameKeys(draft).required_key(transaction, lender=lender)
        self._position = 1
        include_in_leg(draft, transaction, outcome)
        end_leg(draft, ExecutionLeg(1, 1, lender.borrowed()))
        self._apply_write_sets(lender, draft.state.borrowed.returned())
