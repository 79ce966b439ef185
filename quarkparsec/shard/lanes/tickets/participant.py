"""A shard's locks for tickets, its own and those of other shards: lock, prepare, commit, roll back.

The lock table decides which ticket holds a key. The participant sends its replies to the tickets' agents. A granted
lock comes with a copy of what it covers, and a commit brings back the copies that the transaction has changed.

Every ticket also takes a shared lock on the whole shard: an *intention lock*. So a lock `escalation`
excludes all other tickets by locking that one key for writing. Then it can fetch copies of anything.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from quarkparsec.broker.lock_table import LockTable
from quarkparsec.broker.ticket_states import CommandRefused, Granted, Reply
from quarkparsec.chain.legs import WriteSet
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.legs import apply_write_set
from quarkparsec.state.account import delegate_of
from quarkparsec.state.paging import PageWords, lend_page
from quarkparsec.state.readers.shard import ShardReader
from quarkparsec.types import RECIPIENT_BYTES, Address, LockType, ShardId, ShardKey, Slot
from quarkparsec.wire.borrowing import WHOLE_SHARD_KEY, EntryCopy, Need, code_key_of, is_slot
from quarkparsec.wire.lanes import (
    CommitTicket,
    Fetch,
    Fetched,
    LaneItem,
    Locked,
    Needs,
    Outgoing,
    TicketCommand,
    TicketCommitted,
    TryLock,
)

FETCHED_CODE_BYTES_MAX: Final = 4 * 2**20
"""Code in the answer to one fetch, which must fit in a frame. The escalation asks again for what is left out."""

_INTENTION: Final = Need(WHOLE_SHARD_KEY, ShardKey(0), LockType.READ)


class Participant:
    """One shard's side of two-phase commit in lane 2: it grants locks with copies, and applies the
    committed changes.
    """

    def __init__(self, draft: BlockDraft, page_words: PageWords) -> None:
        self.locks: Final = LockTable()
        self._draft: Final = draft
        self._page_words: Final = page_words
        self._agents: Final[dict[int, ShardId]] = {}
        """The shard of each ticket's agent."""
        self._committed: Final[set[int]] = set()

    def receive(self, source: ShardId, command: TicketCommand) -> list[Outgoing]:
        """Apply a lock, prepare, commit or rollback `command` from the ticket's agent in the shard `source`, and
        return the replies.
        """
        self._agents[command.ticket] = source
        if isinstance(command, TryLock):
            command = replace(command, needs=(*command.needs, _INTENTION))
        replies = self.locks.apply(command)
        if isinstance(command, CommitTicket):
            self._commit(command, replies)
        return self.answers(replies)

    def fetch(self, source: ShardId, item: Fetch) -> list[Outgoing]:
        """Answer the fetch `item` of a lock escalation with copies. Ignore it as late unless its ticket has locked
        the whole shard.
        """
        if self.locks.holders(WHOLE_SHARD_KEY).get(item.ticket) is not LockType.WRITE:
            return []
        shard, found, code_bytes = self._draft.state.shard, [], 0
        for copy in copies(shard, item.needs):
            is_left_out = code_bytes > FETCHED_CODE_BYTES_MAX and delegate_of(copy.code) is None
            found.append(replace(copy, code=b"") if is_left_out else copy)
            code_bytes += len(copy.code)
        if item.page is not None:
            found += lend_page(shard, self._page_words(item.page))
        return [(source, Fetched(item.ticket, item.attempt, item.number, tuple(found)))]

    def answers(self, replies: Iterable[Reply]) -> list[Outgoing]:
        """Address the lock table's replies to their agents. Refused commands were outdated and get no answer."""
        return [
            (self._agents[reply.ticket], self._respond(reply))
            for reply in replies
            if not isinstance(reply, CommandRefused)
        ]

    def _commit(self, command: CommitTicket, replies: Iterable[Reply]) -> None:
        """Apply the write sets of `command` to the draft, if the lock table's `replies` confirm the commit. A
        repeated commit is applied only once.
        """
        is_committed = any(
            isinstance(reply, TicketCommitted) and reply.ticket == command.ticket
            for reply in replies
        )
        if is_committed and command.ticket not in self._committed:
            self._committed.add(command.ticket)
            for writes in command.by_calls:
                if writes.returned:
                    leg = WriteSet(writes.position, writes.ticket, writes.returned)
                    apply_write_set(self._draft, leg)

    def _respond(self, reply: Granted | LaneItem) -> LaneItem:
        """Add the copies to a granted lock. All other replies are sent as they are."""
        if not isinstance(reply, Granted):
            return reply
        needs = tuple([need for need in reply.needs if need.key != WHOLE_SHARD_KEY])
        return Locked(reply.ticket, reply.attempt, tuple(copies(self._draft.state.shard, needs)))


def copies(lender: ShardReader, needs: Needs) -> Iterator[EntryCopy]:
    """Yield one copy from `lender` for each account in `needs`, with the slots and the code that are requested.

    The keys of one account must be next to each other, as they are when sorted.
    """
    for recipient, keys in groupby(needs, key=attrgetter("recipient")):
        wanted = list(keys)
        slots = [Slot(need.key[RECIPIENT_BYTES:]) for need in wanted if is_slot(need.key)]
        with_code = any(need.key == code_key_of(recipient) for need in wanted)
        address = Address(recipient, wanted[0].shard_key)
        yield lender.lend(address, slots, with_code=with_code)
