"""A contract's storage before a transaction, in the order of the slots' hashes (debug_storageRangeAt).

It has two layers. `list_storage` reads the words that a shard had before the block. A shard stores them by slot, so
it reads them all, and sorts them; STORAGE_ROWS_MAX bounds that. `replay_storage` runs a shard's block again up to the
transaction, and returns what has changed by then.

The transaction's own shard says where that is in the block (`Cut`). If it shares a leg with earlier transactions,
their writes to other shards haven't been given back yet, so only its own shard knows them.
"""

from __future__ import annotations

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
    """Answer either query. Raises Rejected, Elsewhere, Unavailable, PrunedHistory."""
    if isinstance(query, ListStorage):
        return list_storage(reader, query)
    try:
        return replay_storage(chain, reader, query, out_of_time)
    except world.OutOfTime as error:
        raise trace_timed_out(chain.limits) from error
    except Corrupt as error:  # no reason to stop the shard, as with a trace
        raise Rejected(f"the block can't be run again: {error}") from error


def list_storage(reader: StateReader, query: ListStorage) -> StorageWords:
    """The first words from a hash on, of the accounts that the shard owns."""
    words = reader.view.own_words(query.holders)
    return StorageWords(first_words(words.items(), query.start, query.count))


def replay_storage(
    chain: ChainParameters,
    reader: StateReader,
    query: ReplayStorage,
    out_of_time: OutOfTime,
) -> StorageWords:
    """The words that a shard's block has changed before a transaction."""
    past = PastEpoch(chain, reader, query)
    block, draft = past.own_block, BlockDraft(*past.start_of(past.own_id))
    if isinstance(query.until, Cut):
        return StorageWords(_changed_at(draft, block, query.until, query.holders, out_of_time))
    for _ in islice(_in_time(run_lanes(draft, block), out_of_time), query.until + 1):
        pass
    lent = draft.state.borrowed.returned() if draft.state.borrowed.is_in_leg else ()
    borrowed = [
        word for copy in lent if copy.recipient.startswith(query.holders) for word in copy.slots
    ]
    own = _changed(draft.state, query.holders)
    return StorageWords(own, tuple(borrowed), _cut_before(block, query.until))


def _cut_before(block: ShardBlock, position: int) -> Cut:
    fingerprint, leg = block.serial_order.position(position)
    return Cut(fingerprint.lane, leg.position, leg.ticket) if leg else Cut(fingerprint.lane, 0, 0)


def _changed_at(
    draft: BlockDraft, block: ShardBlock, cut: Cut, holders: bytes, out_of_time: OutOfTime
) -> list[Word]:
    """What lane 1 and the legs before another shard's transaction have changed. Lane 3 changes no storage."""
    earlier = (
        leg for leg in block.legs.tickets if Cut(Lane.TICKETS, leg.position, leg.ticket) < cut
    )
    last = [None, *earlier][-1]
    found: list[list[Word]] = []

    def watch(state: WorkingState, leg: TicketLeg | None) -> None:
        if leg is last:
            found.append(_changed(state, holders))

    for _ in _in_time(run_lanes(draft, block, watch), out_of_time):
        if found:
            break
    return found[0]


def _changed(state: WorkingState, holders: bytes) -> list[Word]:
    changes = (each for at, each in state.changes().items() if at.startswith(holders))
    return [(slot, scalar_bytes(word)) for each in changes for slot, word in each.storage.items()]


def _in_time(transactions: Iterable[Due], out_of_time: OutOfTime) -> Iterator[Due]:
    for due in transactions:
        if out_of_time():
            raise world.OutOfTime(TIMED_OUT)
        yield due
