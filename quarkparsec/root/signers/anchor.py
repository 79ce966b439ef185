"""Trusted checkpoint: a follower's *anchor* is a block that its operator knows to be on the chain.

The genesis file also fits histories that only retired keys have signed. If it names no members, the first producer's
key is enough for one. So until its chain has the anchor, a follower serves no blocks, signs none, and can't take
over.

The operator names only a hash. The block is stored once a source has sent it, because all sources may prune it.
"""

from typing import Any, Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.errors import Corrupt, malformed_as
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.signers.authority import Authority
from quarkparsec.root.signers.tenures import Tenures
from quarkparsec.root.store import ANCHOR_ROW, RootStore
from quarkparsec.types import Hash32

LATE_MEMBERS: Final = (
    "the genesis file names no members, so the first producer's key could sign a history with false ones. "
    "Ask a member for the hash of a recent finalized block, and name it with --anchor"
)


class Anchor:
    """Tracks whether the leading master's chain contains the operator's anchor."""

    def __init__(
        self, wanted: Hash32 | None, reader: Reader, tenures: Tenures, effects: Effects[Any]
    ) -> None:
        """Load the anchor with the hash `wanted`, if it is stored. Raises Corrupt."""
        self._missing = wanted
        self._chain: Final = RootStore(reader)
        self._tenures: Final = tenures
        self._effects: Final = effects
        with malformed_as(Corrupt, "the anchor"):
            stored = RootBlock.decode(row) if (row := reader.get(ANCHOR_ROW)) else None
        self._block = stored if stored and stored.hash == wanted else None
        """The anchor block, once it is known. Invariant: _block is None or _block.hash == wanted."""
        self._unsaved: WriteBatch = {}
        """The anchor's row, if the block was found in the chain and still has to be stored separately."""
        if wanted and not self._block and (own := self._chain.block_by_hash(wanted)):
            self._block, self._unsaved = own, anchor_batch(own)

    @property
    def missing(self) -> Hash32 | None:
        """The anchor's hash, until the chain is known to have that block."""
        if (
            self._missing
            and self._block
            and has_anchor(self._chain, self._tenures.authority, self._block)
        ):
            self._missing = None
        return self._missing

    @property
    def is_contradicted(self) -> bool:
        """Whether the chain has reached the anchor's height without containing the anchor."""
        return bool(
            self.missing and self._block and self._block.number <= self._chain.head_number()
        )

    def take(self, block: RootBlock) -> None:
        """Store `block`, which a source has sent and which has the missing hash."""
        if self._block is None:
            self._block = block
            self._effects.persist(anchor_batch(block), sync=True)

    def allows(self, block: RootBlock) -> bool:
        """Return whether importing `block` is consistent with the anchor."""
        anchor = self._block
        is_other = (
            anchor is not None and block.number == anchor.number and block.hash != anchor.hash
        )
        return not (is_other or self.is_contradicted)

    def batch(self) -> WriteBatch:
        """Return the row that stores the anchor separately, if that is still to be done. It is written with the next
        block, which may cause the anchor to be pruned from the chain."""
        rows, self._unsaved = self._unsaved, {}
        return rows


def has_anchor(chain: RootStore, authority: Authority, anchor: RootBlock) -> bool:
    """Return whether the validated `chain` contains the trusted block `anchor`. The signers that `anchor` names must
    match `authority`, which is the only check left if even its hash is pruned."""
    return (
        anchor.number <= chain.head_number()
        and chain.hash_of(anchor.number) in (None, anchor.hash)
        and authority.descends_from(anchor)
    )


def anchor_batch(anchor: RootBlock) -> WriteBatch:
    """Return the write that stores an anchor."""
    return {ANCHOR_ROW: anchor.encode()}
