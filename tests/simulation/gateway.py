"""The gateways of a simulated cluster. They place transactions with the real code, but their news is late.

Clients use both gateways, so neither knows all the transactions that were admitted. Both query the master's
directory, which takes time to answer. They learn of root blocks late and several at once; after a broken connection,
they learn only of the last one.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.gateway.routing import Placement
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.directory import Directory
from quarkparsec.shard.candidate import Candidate, candidates_of
from quarkparsec.types import Epoch, Recipient, ShardId
from quarkparsec.wire.queries import Submission
from quarkparsec.wire.root_queries import Location
from tests.serializability.violation import require
from tests.shard.cluster_of_one import admit_one

if TYPE_CHECKING:
    from tests.simulation.world import World

LATE: Final = 0.3
"""The probability that a gateway hasn't heard of the newest blocks yet."""

CUT_OFF: Final = 0.1
"""The probability that it hears only of the last block."""

RESPONSE_MS_MAX: Final = (5, 500)
"""The longest time that the master takes to answer. Each run draws one of the two."""


class MasterDirectory:
    """The master's directory. It gets every root block as soon as the block is announced."""

    def __init__(self, world: World) -> None:
        self._world: Final = world
        self._store: Final = MemoryStore()
        self._directory: Final = Directory(self._store, world.genesis)

    def locate(self, recipients: Sequence[Recipient]) -> dict[Recipient, Location]:
        """The master's answer at this moment."""
        for block in self._world.checker.roots[self._directory.head() + 1 :]:
            self._store.write(self._directory.take(block), sync=False)
        return {recipient: self._directory.locate(recipient) for recipient in recipients}


class Gateway:
    """One gateway."""

    def __init__(self, world: World, directory: MasterDirectory, random: Random) -> None:
        self.placement: Final = Placement(world.genesis)
        self._world: Final = world
        self._directory: Final = directory
        self._head = world.checker.roots[0]
        self._random: Final = random
        self._answer_ms_max: Final = random.choice(RESPONSE_MS_MAX)
        self._candidates: Final[dict[tuple[bytes, int, bool], Candidate]] = {}
        """Clients send the same transactions hundreds of times."""

    def hear(self) -> None:
        """Perhaps read the new root blocks."""
        chance = self._random.random()
        if chance >= LATE:
            self.follow(is_cut_off=chance > 1 - CUT_OFF)

    def send(self, transactions: Sequence[Transaction]) -> None:
        """Find the shard of one sender's transactions, then add them to its pool."""
        if (answer := self.ask(transactions)) is not None:
            later_ms = self._random.randint(1, self._answer_ms_max)
            self._world.at(self._world.now_ms + later_ms, answer)

    def ask(self, transactions: Sequence[Transaction]) -> Callable[[], None] | None:
        """Like `send`. If the directory has to be asked, returns what delivers its answer."""
        recipients = self.placement.recipients_of(transactions)
        known = self.placement.known(recipients)
        unknown = [recipient for recipient in recipients if recipient not in known]
        if not unknown:
            self._admit_all(transactions, known)
            return None
        found, asked_at = self._directory.locate(unknown), self._head.number
        return partial(self._hear_locations, transactions, known, found, asked_at)

    def check(self, recipients: Sequence[Recipient]) -> None:
        """After reading every root block, the gateway remembers only correct locations."""
        self.follow()
        remembered = self.placement.known(recipients)
        located = self._directory.locate(list(remembered))
        require(remembered == located, "a gateway looks for a contract where it isn't")

    def follow(self, *, is_cut_off: bool = False) -> None:
        """Read the new root blocks, or only the last one."""
        roots = self._world.checker.roots
        for block in roots[-1:] if is_cut_off else roots[self._head.number + 1 :]:
            if block.number > self._head.number:
                self._head = block
                self.placement.take(block)

    def _hear_locations(
        self,
        transactions: Sequence[Transaction],
        known: Mapping[Recipient, Location],
        found: Mapping[Recipient, Location],
        asked_at: Epoch,
    ) -> None:
        self.placement.learn(found, asked_at)
        self._admit_all(transactions, {**known, **found})

    def _admit_all(
        self,
        transactions: Sequence[Transaction],
        locations: Mapping[Recipient, Location],
    ) -> None:
        shard_count = self._head.shard_count
        submissions = self.placement.submissions(transactions, locations, shard_count)
        for transaction, submission in zip(transactions, submissions, strict=True):
            self._admit(transaction, submission)

    def _admit(self, transaction: Transaction, submission: Submission) -> None:
        shard = self._world.pools.get(ShardId(submission.shard_id))
        if shard is None or shard.machine is None:
            return
        route = submission.raw, submission.frame_key, submission.runs_code
        if (candidate := self._candidates.get(route)) is None:
            (candidate,) = candidates_of([submission], transaction.chain_id)
            self._candidates[route] = candidate
        with suppress(Rejected):
            shard.do(partial(admit_one, self._world.now_ms, candidate))
            self.placement.remember([(transaction, submission.frame_key)])
