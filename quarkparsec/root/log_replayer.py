"""Log replay: a master's copy of the root chain applies the root log, and tells when that master may lead.

`failover.master_failover` decides what comes next, and this module does it. The log may go on until a master owns the
leader key. So a master looks again once it owns the key, and leads only if its copy is still complete then.

If a copy lacks more than the log keeps, the leading master sends it the chain, in parts.
"""

from collections.abc import Callable, Iterator
from typing import Final, Protocol

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.errors import Corrupt, InvalidInput
from quarkparsec.primitives.store import MemoryStore, Reader, Store, WriteBatch
from quarkparsec.root.block_rows import header_in
from quarkparsec.root.directory import Directory
from quarkparsec.root.failover.master_failover import (
    BeginLog,
    CatchUp,
    CopyChain,
    JoinLog,
    Lead,
    LogState,
    Step,
    next_step,
)
from quarkparsec.root.members.certificates import checkpoint_rows
from quarkparsec.root.root_log import COPYING, Position, position_batch, read_position
from quarkparsec.root.store import (
    POSITION_ROW,
    RootStore,
    copied_batch,
    copied_signatures,
    pruned_hashes,
    state_rows,
)
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.root_queries import RootChain


class RootLog(Protocol):
    """The log, as every master may read it."""

    def state(self) -> LogState:
        """Return the log's current leader and its first and last positions."""

    def batches_after(self, position: Position) -> Iterator[tuple[Position, WriteBatch]]:
        """Yield some of the entries after `position`, each with its own position. Yield nothing if the next entry has
        been trimmed, or doesn't continue from `position`."""


class LogReplayer:
    """Keeps one master's copy of the root chain up to date with the root log. `database` has at least the genesis
    block."""

    def __init__(
        self, genesis: Genesis, name: str, database: Store, log: RootLog, *, is_first: bool
    ) -> None:
        """`name`: this master's name. `is_first`: whether it is the configuration's first master, which alone may
        create the log."""
        self._name: Final = name
        self._is_first: Final = is_first
        self._database: Final = database
        self._chain: Final = RootStore(database)
        self._directory: Final = Directory(database, genesis)
        self._log: Final = log

    @property
    def epoch(self) -> Epoch:
        """The last root block of this copy."""
        return self._chain.head_number()

    def follow(self) -> tuple[LogState, Step]:
        """Apply all available entries of the log to the database. Return the log's state, and the next step, which is
        up to the caller: to lead, wait, create the log or copy the chain. Raises Corrupt."""
        while True:
            state, position = self._log.state(), read_position(self._database)
            step = next_step(position, self._database, state, is_first=self._is_first)
            if isinstance(step, JoinLog):
                self._database.write(position_batch(step.position), sync=True)
            elif not isinstance(step, CatchUp):
                return state, step
            elif not self._apply(step):
                return state, CopyChain()

    def may_lead(self, begin: Callable[[Position | None, Position], None]) -> bool:
        """Catch up with the log once more, now that this master owns the leader key, and return whether it may lead.

        If this master has to create the log, call `begin` with the previous log's last position, if any, and the new
        log's first position.
        """
        state, step = self.follow()
        if isinstance(step, BeginLog):
            begin(state.last, step.position)
            self._database.write(position_batch(step.position), sync=True)
            return True
        return isinstance(step, Lead)

    def take(self, part: RootChain) -> bool:
        """Store `part`, a page of the root chain that is being copied from the leading master. Return whether more
        pages follow. Raises Corrupt."""
        number = self._chain.head_number()
        if part.blocks:
            self._check_follows(part.blocks[0], number)
            batch = copied_batch(part.blocks, number) | copied_signatures(part.signatures)
            self._database.write(batch | position_batch(COPYING), sync=False)
        if not part.rows:
            return True
        self._check_fits(RootStore(MemoryStore(part.rows)).head().hash, self._chain.head().hash)
        self._database.write({**part.rows, POSITION_ROW: part.position}, sync=True)
        self._fill_directory()
        return False

    def _apply(self, step: CatchUp) -> bool:
        """Apply the next entries. Return False if the next one is unavailable."""
        has_applied = False
        for position, batch in self._log.batches_after(step.position):
            self._database.write({**batch, **position_batch(position)}, sync=False)
            has_applied = True
        self._fill_directory()
        return has_applied

    def _fill_directory(self) -> None:
        for block in self._directory.missing(self._chain):
            self._database.write(self._directory.take(block), sync=False)

    def _check_follows(self, row: bytes, number: Epoch) -> None:
        """Raise Corrupt if the block in `row` has the number after `number`, this copy's head, but another parent. If
        the blocks in between are pruned, no hash links the two chains, so only the root log verifies the copy."""
        try:
            header = Header.decode(header_in(row))
        except InvalidInput as error:
            raise Corrupt(f"the root block after {number}: {error}") from error
        if header.number == number + 1:
            self._check_fits(header.parent_hash, self._chain.head().hash)

    def _check_fits(self, theirs: Hash32, ours: Hash32) -> None:
        if theirs != ours:
            raise Corrupt(
                f"the root chain of {self._name} isn't the beginning of the leading master's. "
                f"To replace it with a copy, stop {self._name} and move its folder away"
            )


def chain_after(now: Reader, epoch: int, bytes_max: int) -> RootChain:
    """Return the next page of the root chain in the database `now`, for a master whose copy ends with block `epoch`.

    A page has about `bytes_max` bytes of blocks at most. Only the last page has the chain's other rows and its
    position in the root log.
    """
    blocks: list[bytes] = []
    signatures: list[bytes] = []
    chain, size_bytes = RootStore(now), 0
    has_signatures = chain.has_signatures()
    for number, row in chain.kept_rows(epoch + 1):
        if size_bytes > bytes_max:
            return RootChain(blocks, {}, b"", tuple(signatures))
        blocks.append(row)
        if has_signatures and (signature := chain.signature(number)) is not None:
            signatures.append(signature.encode())
        size_bytes += len(row)
    hashes = pruned_hashes(now) if epoch <= chain.head_number() else {}
    rows = state_rows(now) | hashes | checkpoint_rows(now)
    return RootChain(blocks, rows, now.get(POSITION_ROW) or b"", tuple(signatures))
