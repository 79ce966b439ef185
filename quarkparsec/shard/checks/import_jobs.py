"""The jobs of a follower's shard: the import of a block, and reading ahead while it waits for the master.

Decoding a transaction and recovering its sender take a fifth of an import, and need no state. A shard waits about as
long at the barriers of an epoch. So the shard does that work while it waits, in short jobs, for the block that it
will execute next. A result depends only on the transaction's bytes. So a `Preview` that is lost, late or of another
block costs only time. The same holds for the excerpts of a previewed block (`root.importing.importer`).
"""

from dataclasses import dataclass
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import ExecutionFault
from quarkparsec.primitives.effects import Effects, Job, JobDone
from quarkparsec.shard.blocks.building import BuiltBlock
from quarkparsec.shard.checks.importing import (
    Divided,
    GivenEntries,
    divide_legs,
    divide_preview,
    finish_import,
    import_round,
)
from quarkparsec.shard.events import RoundFailed
from quarkparsec.shard.lanes.open_round import OpenRound
from quarkparsec.state.shard_state import ShardState
from quarkparsec.wire.epoch import (
    ExcerptsMade,
    ExcerptsRelayed,
    GivenBlock,
    Open,
    OpenLane,
    Preview,
    Round,
)

READ_AHEAD_BATCH: Final = 32
"""The transactions whose senders one job recovers. The master's next order may have to wait for the
job: up to 3 ms."""

PREVIEWS_MAX: Final = 2
"""The previews that a shard keeps. The next block's may overtake the Open that refers to this block's."""


@dataclass(slots=True)
class _Previewed:
    """A block that was sent ahead."""

    given: GivenBlock
    divided: Divided | None
    """The block with this shard's excerpts, if they have been made."""
    relayed: ExcerptsRelayed | None = None


class ImportJobs:
    """Creates the jobs in which a follower's shard imports the producer's blocks, and caches work that was done
    ahead.
    """

    def __init__(self, genesis: Genesis, state: ShardState, effects: Effects[Any]) -> None:
        self._genesis: Final = genesis
        self._state: Final = state
        self._effects: Final = effects
        self._previews: Final[dict[Round, _Previewed]] = {}
        """The blocks that no Open has used yet, by the round in which they were sent."""
        self._divided: Divided | None = None
        """The block of the last Open with its excerpts, if they were made ahead."""
        self._ahead: GivenEntries | None = None
        self._has_unread = False
        self._job_id: int | None = None

    def with_block(self, order: Open) -> Open | None:
        """Return the Open `order` with the producer's block filled in, if it refers to a block that was sent ahead as
        a Preview.

        Return None if that preview, or the other shards' excerpts for it, haven't arrived.
        """
        if order.previewed is None:
            self._divided = None
            return order
        if (previewed := self._previews.get(order.previewed)) is None:
            return None
        given = previewed.given
        if order.was_relayed:
            if previewed.relayed is None:
                return None
            given = replace(given, excerpts=previewed.relayed.excerpts)
        self._divided = self._previews.pop(order.previewed).divided
        return replace(order, given=given)

    def first_job(self, open_round: OpenRound, given: GivenBlock) -> Job:
        """Return the first job of importing the producer's block `given`.

        The job executes the block if the other shards' legs or excerpts have come with it. Otherwise it only makes
        this shard's excerpts for the others, and `second_job` follows.
        """
        genesis, state, entries = self._genesis, self._state, self._take_entries(given)
        ahead, self._divided = self._divided, None
        if open_round.lane_router.present <= given.legs.keys():
            return lambda _: import_round(genesis, state, open_round, given, entries)
        if given.excerpts is None:
            self._start_reading_ahead(entries)

        def job(_: object) -> BuiltBlock | Divided | str:
            divided = ahead or divide_legs(open_round, given)
            if given.excerpts is None or isinstance(divided, str):
                return divided
            return finish_import(genesis, state, open_round, divided, given.excerpts, entries)

        return job

    def second_job(self, open_round: OpenRound, divided: Divided, order: OpenLane) -> Job:
        """Return the job that executes the block `divided`, now that `order` has brought the other
        shards' excerpts.
        """
        genesis, state, entries = self._genesis, self._state, self._take_entries(divided.given)
        return lambda _: finish_import(
            genesis, state, open_round, divided, order.excerpts, entries
        )

    def read_ahead(self, event: object, *, is_waiting: bool) -> None:
        """Do work ahead for the next block. The machine calls this after every `event`.

        Store a Preview and send its excerpts, or store the excerpts of other shards. If the machine `is_waiting` for
        the master, start a short job that recovers the next senders.
        """
        if isinstance(event, Preview):
            self._keep(event)
        elif isinstance(event, ExcerptsRelayed) and event.round in self._previews:
            self._previews[event.round].relayed = event
        elif isinstance(event, JobDone) and event.job_id == self._job_id:
            self._job_id, self._has_unread = None, event.result
        if is_waiting and (ahead := self._ahead) and self._has_unread and self._job_id is None:
            chain_id = self._genesis.chain_id
            self._job_id = self._effects.run(
                lambda _: ahead.recover_next(READ_AHEAD_BATCH, chain_id)
            )

    def _keep(self, preview: Preview) -> None:
        """Store `preview`, begin to read its block, and send its excerpts if the shards exchange any."""
        self._start_reading_ahead(self._take_entries(preview.given))
        divided = self._divide(preview) if preview.participants else None
        self._previews.setdefault(preview.round, _Previewed(preview.given, divided))
        if len(self._previews) > PREVIEWS_MAX:
            del self._previews[min(self._previews)]
        if divided is not None:
            self._effects.send(ExcerptsMade(preview.shard_id, preview.round, divided.excerpts))

    def _divide(self, preview: Preview) -> Divided | None:
        """Make the excerpts of `preview`; None if it is invalid, or after an internal error. Then the block's own
        epoch makes them.
        """
        try:
            return divide_preview(preview)
        except ExecutionFault as fault:
            self._effects.announce(RoundFailed(fault, frozenset()))
            return None

    def _take_entries(self, given: GivenBlock) -> GivenEntries:
        """Stop reading ahead, and return the entries of `given`, with any senders that have been
        recovered for them.
        """
        ahead, self._ahead = self._ahead, None
        return ahead if ahead and ahead.encoded == given.entries else GivenEntries(given.entries)

    def _start_reading_ahead(self, entries: GivenEntries) -> None:
        self._ahead, self._has_unread, self._job_id = entries, True, None
