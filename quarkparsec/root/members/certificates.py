"""The certificates that a root chain has stored.

A *boundary* is the last block before a change of members. The new members' signatures count only once the former ones
have certified it. Otherwise each of the two could certify a history of its own. An appointment needs none: the former
members have signed the block from which it continues.

A *checkpoint* is a block with a round number. Members sign no later block until it is certified, and its certificate
is kept. So a certificate is near any old block, also one from a time in which the members were offline.
"""

from itertools import islice
from typing import Final

import msgspec

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.errors import MALFORMED, Corrupt, InvalidInput
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.root.signers.tenures import stored_authority
from quarkparsec.root.store import BOUNDARIES_ROW, CERTIFIED_ROW, CHECKPOINT
from quarkparsec.types import Epoch

CHECKPOINT_BLOCKS: Final = 1_024
"""The distance between checkpoints. So many headers take about 100 KB in a saved receipt."""

COPIED_CHECKPOINTS_MAX: Final = 2_048
"""A master that copies the chain gets the certificates of so many checkpoints, in one message."""


class Certificates:
    """The certificates of one root chain. Its methods raise Corrupt."""

    def __init__(self, genesis: Genesis, reader: Reader) -> None:
        self._reader: Final = reader
        self.authority = stored_authority(genesis, reader)
        """Who signs the committed blocks."""
        self.last, self.missed = _read(reader, CERTIFIED_ROW) or [None, None]
        self._boundaries: Final = [
            certificate for certificate in _read(reader, BOUNDARIES_ROW) if certificate
        ]
        """The certificates of all certified boundaries, in ascending order."""

    last: Certificate | None
    """The certificate of the highest block of this chain that has one."""
    missed: Certificate | None
    """A certificate whose block this chain lacks, because it is behind or has another history. Invariant: missed
    is None or missed.number > certified."""

    @property
    def has_members(self) -> bool:
        """Whether the chain has members, or has them from its next block on."""
        return self.authority.has_members

    @property
    def certified(self) -> Epoch:
        """The number of the last certified block, which is final. Before any certificate, that of the last block
        without members."""
        if self.last is not None:
            return self.last.number
        introduction = self.authority.introduction
        return introduction.number if introduction else Epoch(0)

    @property
    def checkpoint(self) -> int:
        """The last certified checkpoint."""
        return self.certified // CHECKPOINT_BLOCKS * CHECKPOINT_BLOCKS

    @property
    def last_prunable(self) -> int | None:
        """The last block that may be pruned; None for no limit. Offline members still need the later ones, and snap
        sync begins with the block before the certified one."""
        return self.certified - 2 if self.has_members else None

    @property
    def next_boundary(self) -> Epoch | None:
        """The first boundary (the last block before a change of members) that has no certificate yet. No later block
        can be certified before it."""
        boundaries = (change.number for change in self.authority.changes if change.is_boundary)
        return next((number for number in boundaries if number > self.certified), None)

    def from_block(self, first: int) -> Certificate | None:
        """Return the lowest stored certificate of block `first` or a later block, or None."""
        rows = self._reader.scan(CHECKPOINT + first.to_bytes(8, "big"), prefix_stop(CHECKPOINT))
        found = [*(_decode(row) for _, row in islice(rows, 1)), *self._boundaries, self.last]
        later = (
            certificate
            for certificate in found
            if certificate is not None and certificate.number >= first
        )
        return min(later, key=lambda certificate: certificate.number, default=None)

    @property
    def last_kept(self) -> int:
        """The last checkpoint or boundary before the certified block. Only such blocks keep their certificates."""
        checkpoint = max(0, self.certified - 1) // CHECKPOINT_BLOCKS * CHECKPOINT_BLOCKS
        boundaries = (
            boundary.number for boundary in self._boundaries if boundary.number < self.certified
        )
        return max((checkpoint, *boundaries))

    def of_boundary(self, number: int) -> Certificate | None:
        """Return the certificate of block `number` if that is a certified boundary (the last block before a change of
        members); else None."""
        return next((boundary for boundary in self._boundaries if boundary.number == number), None)

    def add(self, certificate: Certificate) -> WriteBatch:
        """Record `certificate`, for a later block of this chain, as the latest one, and return the rows to write.
        That of a boundary or a checkpoint is kept permanently."""
        batch: WriteBatch = {}
        if certificate.number == self.next_boundary:
            self._boundaries.append(certificate)
            batch[BOUNDARIES_ROW] = _encode(*self._boundaries)
        elif not certificate.number % CHECKPOINT_BLOCKS:
            batch[CHECKPOINT + certificate.number.to_bytes(8, "big")] = certificate.encode()
        self.last = certificate
        is_reached = self.missed is not None and self.missed.number <= certificate.number
        return batch | self.miss(None if is_reached else self.missed)

    def miss(self, certificate: Certificate | None) -> WriteBatch:
        """Record `certificate` as the one whose block this chain lacks, or clear that with None. Return the rows to
        write."""
        self.missed = certificate
        return {CERTIFIED_ROW: _encode(self.last, certificate)}


def last_certificate(reader: Reader) -> Certificate | None:
    """Return the certificate of a root chain's highest block that has one. Raises Corrupt."""
    return next(iter(_read(reader, CERTIFIED_ROW)), None)


def restored_certificates(genesis: Genesis, reader: Reader) -> WriteBatch:
    """Return the write that drops a backup's `missed` certificate if it is invalid. A forged one would halt the
    chain."""
    stored = Certificates(genesis, reader)
    try:
        if stored.missed is not None:
            stored.authority.check_certificate(stored.missed)
    except InvalidInput:
        return stored.miss(None)
    return {}


def checkpoint_rows(reader: Reader) -> dict[bytes, bytes]:
    """Return the rows of the checkpoints' certificates, for a master that copies the chain. If there are more than
    COPIED_CHECKPOINTS_MAX, return an evenly spaced sample."""
    rows = list(reader.scan(CHECKPOINT, prefix_stop(CHECKPOINT)))
    return dict(rows[:: len(rows) // COPIED_CHECKPOINTS_MAX + 1])


def _encode(*certificates: Certificate | None) -> bytes:
    return msgspec.msgpack.encode(
        [certificate.encode() if certificate else b"" for certificate in certificates]
    )


def _read(reader: Reader, key: bytes) -> list[Certificate | None]:
    try:
        found = msgspec.msgpack.decode(reader.get(key) or b"\x90", type=list[bytes])
    except MALFORMED as error:
        raise Corrupt(f"the stored certificates: {error}") from error
    return [_decode(encoded) if encoded else None for encoded in found]


def _decode(row: bytes) -> Certificate:
    try:
        return Certificate.decode(row)
    except InvalidInput as error:
        raise Corrupt(f"a stored certificate: {error}") from error
