"""debug_storageRangeAt: a contract's storage before a transaction, in the order of the slots' hashes.

The result has two layers. `list_storage` reads the words that a shard had before the block. A shard stores them by
slot, so it reads and sorts them all; STORAGE_ROWS_MAX bounds that. `replay_storage` re-executes a shard's block up to
the transaction, and returns the words that have changed by then.

The transaction's own shard reports its position in the root block (`Cut`). If it shares a leg with earlier
transactions, their writes to borrowed accounts haven't been returned yet, so only its own shard knows them.
"""

from collections.abc import Iterable, Iterator
from itertools import islice

from quarkparsec.chain.block import ShardBlock
from quarkparsec.chain.legs import TicketLeg
from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.runners.evm import world
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.blocks.replay import Due, run_lanes
from quarkparsec.shard.calls.hash_order import first_words
from quarkparsec.shard.calls.messages import ChainParameters
from quarkparsec.shard.calls.past_epoch import PastEpoch
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.calls.tracing import TIMED_OUT, trace_timed_out
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Lane
from quarkparsec.wire.traces import Cut, ListStorage, ReplayStorage, StorageWords, Word


def answer_storage(
    chain: ChainParameters,
    reader: StateReader,
    query: ListStorage | ReplayStorage,
    out_of_time: OutOfTime,
) -> StorageWords:
    """Answer a storage query of either kind. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    if isinstance(query, ListStorage):
        return list_storage(reader, query)
    try:
        return replay_storage(chain, reader, query, out_of_time)
    except world.OutOfTime as error:
        raise trace_timed_out(chain.limits) from error
    except Corrupt as error:  # as with a trace, this must not stop the shard
        raise Rejected(f"the block can't be run again: {error}") from error


def list_storage(reader: StateReader, query: ListStorage) -> StorageWords:
    """Return a page of the stored words of this shard's accounts whose addresses start with `query.holders`, in the
    order of the slots' hashes, from `query.start` on.
    """
    words = reader.view.own_words(query.holders)
    return StorageWords(first_words(words.items(), query.start, query.count))


def replay_storage(
    chain: ChainParameters,
    reader: StateReader,
    query: ReplayStorage,
    out_of_time: OutOfTime,
) -> StorageWords:
    """Re-execute a shard's block up to the point `query.until`, and return the words that have changed by then."""
    past = PastEpoch(chain, reader, query)
    block, draft = past.own_block, BlockDraft(*past.start_of(past.own_id))
    if isinstance(query.until, Cut):
        return StorageWords(_changed_at(draft, block, query.until, query.holders, out_of_time))
    for _ in islice(_with_timeout(run_lanes(draft, block), out_of_time), query.until + 1):
        pass
    lent = draft.state.borrowed.returned() if draft.state.borrowed.is_in_leg else ()
    borrowed = [
        word for copy in lent if copy.recipient.startswith(query.holders) for word in copy.slots
    ]
    own = _changed_words(draft.state, query.holders)
    return StorageWords(own, tuple(borrowed), _cut_before(block, query.until))


def _cut_before(block: ShardBlock, position: int) -> Cut:
    """Return the position in the root block of transaction `position` of `block`."""
    fingerprint, leg = block.serial_order.position(position)
    return Cut(fingerprint.lane, leg.position, leg.ticket) if leg else Cut(fingerprint.lane, 0, 0)


def _changed_at(
    draft: BlockDraft, block: ShardBlock, cut: Cut, holders: bytes, out_of_time: OutOfTime
) -> list[Word]:
    """Re-execute `block` up to `cut`, a position in the root block, and return the changed words of the accounts
    whose addresses start with `holders`.

    Only lane 1 and the legs before `cut` count. Lane 3 changes no storage.
    """
    earlier = (
        leg for leg in block.legs.tickets if Cut(Lane.TICKETS, leg.position, leg.ticket) < cut
    )
    last = [None, *earlier][-1]
    found: list[list[Word]] = []

    def watch(state: WorkingState, leg: TicketLeg | None) -> None:
        if leg is last:
            found.append(_changed_words(state, holders))

    for _ in _with_timeout(run_lanes(draft, block, watch), out_of_time):
        if found:
            break
    return found[0]


def _changed_words(state: WorkingState, holders: bytes) -> list[Word]:
    """Return the changed words of the accounts in `state` whose addresses start with `holders`."""
    changes = (change for at, change in state.changes().items() if at.startswith(holders))
    return [
        (slot, scalar_bytes(word)) for change in changes for slot, word in change.storage.items()
    ]


def _with_timeout(transactions: Iterable[Due], out_of_time: OutOfTime) -> Iterator[Due]:
    for due in transactions:
        if out_of_time():
            raise world.OutOfTime(TIMED_OUT)
        yield due
