"""The jobs of a follower's shard: the import of a block, and reading ahead while it waits for the master.

Decoding a transaction and recovering its sender take a fifth of an import, and need no state. A shard waits about as
long at the barriers of an epoch. So it does that work then, in short jobs, for the block that it will execute next.
A result depends only on the transaction's bytes. So a `Preview` that is lost, late or of another block costs only
time.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.chain.block import BodyEntry
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.transaction import Transaction, decode_transaction
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.interfaces.effects import Effects, Job, JobDone
from quarkparsec.shard.checks.importing import Divided, divide_legs, finish_import, import_round
from quarkparsec.shard.lanes.open_round import OpenRound
from quarkparsec.state.shard_state import ShardState
from quarkparsec.wire.epoch import GivenBlock, Open, OpenLane, Preview

READ_AHEAD_BATCH: Final = 16
"""The transactions of one job. The master's next order may have to wait for it: a millisecond or two."""


class ImportJobs:
    """Makes one shard's jobs for given blocks, and keeps what it has read ahead."""

    def __init__(self, genesis: Genesis, state: ShardState, effects: Effects[Any]) -> None:
        self._genesis: Final = genesis
        self._state: Final = state
        self._effects: Final = effects
        self._preview: Preview | None = None
        self._entries = b""
        """The encoded entries that are being read ahead."""
        self._unread: Iterator[Transaction] | None = None
        """Only jobs advance this, one at a time."""
        self._recovered: dict[bytes, Transaction] = {}
        self._job_id: int | None = None

    def with_block(self, order: Open) -> Open | None:
        """An order with the block of the preview that it names, if it does. None if that hasn't arrived."""
        if order.previewed is None:
            return order
        if self._preview is None or self._preview.round != order.previewed:
            return None
        order, self._preview = replace(order, given=self._preview.given), None
        return order

    def first_job(self, open_round: OpenRound, given: GivenBlock) -> Job:
        """The job that executes a block, or makes its excerpts if it has come without the other shards' legs."""
        if open_round.lane_router.present <= given.legs.keys():
            recovered = self._turn_to(b"")
            return lambda _: import_round(self._genesis, self._state, open_round, given, recovered)
        if given.entries != self._entries:
            self._turn_to(given.entries)
        return lambda _: divide_legs(open_round, given)

    def second_job(self, open_round: OpenRound, divided: Divided, order: OpenLane) -> Job:
        """The job that executes a block with the other shards' excerpts."""
        genesis, state, recovered = self._genesis, self._state, self._turn_to(b"")
        return lambda _: finish_import(genesis, state, open_round, divided, order, recovered)

    def read_ahead(self, event: object, *, is_waiting: bool) -> None:
        """Look at an event that the machine has handled, and start a short job if that has nothing to do."""
        if isinstance(event, Preview):
            self._preview = event
            self._turn_to(event.given.entries)
        elif isinstance(event, JobDone) and event.job_id == self._job_id:
            self._recovered.update({transaction.raw: transaction for transaction in event.result})
            self._job_id = None
            if len(event.result) < READ_AHEAD_BATCH:
                self._unread = None
        if is_waiting and self._job_id is None and (unread := self._unread) is not None:
            self._job_id = self._effects.run(lambda _: list(islice(unread, READ_AHEAD_BATCH)))

    def _turn_to(self, entries: bytes) -> dict[bytes, Transaction]:
        """Read these entries from now on. Returns what was read of the last ones, which no longer changes."""
        recovered, self._recovered = self._recovered, {}
        self._entries, self._job_id = entries, None
        self._unread = _transactions_in(entries, self._genesis.chain_id) if entries else None
        return recovered


def _transactions_in(entries: bytes, chain_id: int) -> Iterator[Transaction]:
    with suppress(InvalidInput, Rejected):  # the import will name the fault
        for item in rlp.decode_list(entries):
            yield decode_transaction(BodyEntry.from_item(item).raw, cluster=chain_id)
