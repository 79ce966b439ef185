"""Landmark certificates: the members' signatures of what a pruned chain keeps of its root blocks.

A block's hash covers all earlier blocks, but only those blocks can show that. Without them, nothing ties the
landmarks and the hashes that contracts can read to a certified block, or shows that no landmark is left out. So at
each checkpoint, the members also sign a digest of these:

    QuarkParsec chain 0x…, members of block 0: the landmarks up to block 1024 are 0x…

A cluster keeps every root block from its last such certificate on, even if it prunes. So it can prove all that snap
sync needs for any later block (`network.certified_chain`). The digest is of certified blocks, so no member can sign
two by accident.
"""

from collections.abc import Iterable
from dataclasses import replace
from itertools import islice
from typing import Any, Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.load import record_of
from quarkparsec.chain.members.attestations import Attestation, Certificate, Statement
from quarkparsec.chain.revisions import CERTIFIED_LANDMARKS
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import signer_of_text
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.block_rows import is_landmark
from quarkparsec.root.members.certificates import Certificates
from quarkparsec.root.store import LINKED_ROW, SCANNED_ROW, RootStore, linked_batch
from quarkparsec.types import Demand, Epoch, Hash32, Recipient
from quarkparsec.versions import FORMAT_ROW, TRUE_BLOCKS_FORMAT

LANDMARK_SCAN_MAX: Final = 8_192
"""The most root blocks in one step of a scan. That takes 10 ms, or a second for blocks from before data format 6."""

Signed = tuple[Attestation, Recipient]
"""One member's signature of a LandmarkStatement, and its signer."""


class LandmarkStatement(Statement):
    """What members sign about the landmarks up to a block. It has their digest in place of the block's hash."""

    def text(self, genesis_hash: Hash32) -> str:
        return (
            f"QuarkParsec chain {data(genesis_hash)}, members of block {self.since}: "
            f"the landmarks up to block {self.number} are {data(self.block_hash)}"
        )


class LandmarkScan(NamedTuple):
    """A running hash, `landmarks`, of all landmarks before block `stop`."""

    stop: int = 0
    landmarks: bytes = bytes(32)

    def towards(self, chain: RootStore, last: int) -> LandmarkScan:
        """Return this scan advanced by up to LANDMARK_SCAN_MAX blocks, but not beyond block `last`. Restart if it
        is already beyond. Raises Corrupt, InvalidInput."""
        stop, found = self if self.stop <= last + 1 else LandmarkScan()
        rows = chain.rows(stop, last + 1)
        for number, row in islice(rows, LANDMARK_SCAN_MAX):
            if is_landmark(row):
                found = keccak(found + _whole_hash(chain.require(number)))
        return LandmarkScan(next(rows, (last + 1,))[0], found)

    def digest(self, chain: RootStore) -> Hash32:
        """Return the digest of all that `chain` would keep if it were pruned up to the last scanned block. Raises
        Corrupt."""
        last = self.stop - 1
        base = chain.base_of(last)
        blocks = map(chain.require, (last if base is None else base, last))
        hashes = *map(_whole_hash, blocks), *chain.hashes_seen_after(last)
        return keccak(self.landmarks + b"".join(hashes))


class LandmarkCertifier:
    """Collects the members' signatures of landmarks in one leading master."""

    def __init__(self, reader: Reader, certificates: Certificates, effects: Effects[Any]) -> None:
        self._reader: Final = reader
        self._chain: Final = RootStore(reader)
        self._certificates: Final = certificates
        self._effects: Final = effects
        self.certificate = stored_certificate(self._chain)
        row = reader.get(SCANNED_ROW)
        self.scan = (
            LandmarkScan(int.from_bytes(row[32:], "big"), row[:32]) if row else LandmarkScan()
        )
        """How far this cluster's members have hashed the landmarks."""
        self._is_linked = reader.get(LINKED_ROW) is not None
        """Whether LINKED_ROW is written, which keeps pruning from deleting uncertified root blocks."""
        self._held: Final[dict[Recipient, Attestation]] = {}
        """The last signature of each member."""
        self._asked = 0
        """The block for which the producer wants its first certificate."""

    def batch(self) -> WriteBatch:
        """Return the row that stops the pruning of root blocks until a certificate of landmarks covers them. It is
        written once, with the next block, on an upgraded chain with members; otherwise return {}."""
        if self._is_linked or not (self._certificates.has_members and self._is_upgraded):
            return {}
        self._is_linked = True
        return linked_batch(self._chain.oldest(), b"")

    def wanted(self, *, produces: bool) -> int:
        """Return the block up to which the members should certify the landmarks next, or 0 if there is none.

        That is usually the last certified checkpoint. A cluster that `produces`, and has no such certificate yet, may
        have pruned that checkpoint, and the next may be far away. So it chooses a recent block instead.
        """
        certificates = self._certificates
        if certificates.last is None:
            return 0
        since, last, _ = certificates.last.statement
        needs_one = certificates.checkpoint or not can_link_all(
            certificates.authority.genesis, self._chain
        )
        earliest = max(1, since, self._chain.first_linked())
        if produces and self.certificate is None and needs_one and self._asked < earliest:
            self._asked = last - 1 if last > earliest else last  # snap sync begins there
        # Checkpoints take precedence. Otherwise a source could block them by requesting a different block from each
        # member.
        is_due = 0 < self._certified < certificates.checkpoint
        number = max(certificates.checkpoint, 0 if is_due else self._asked)
        return number if number > self._certified else 0

    def signers(self, number: int, keys: Iterable[Recipient]) -> list[Recipient]:
        """Return those of `keys` that should sign the landmarks up to block `number`: members at that block that
        haven't signed that far yet. There are none if the block is pruned."""
        if number < max(1, self._chain.first_linked()):
            return []
        members = filter(self._certificates.authority.quorum_of(number).member, keys)
        return [member for member in members if self._last_of(member) < number]

    def statement(self, number: int, digest: Hash32) -> LandmarkStatement:
        """Return the statement that members sign to certify `digest`, the digest of the landmarks up to block
        `number`."""
        since = self._certificates.authority.quorum_of(number).since
        return LandmarkStatement(since, Epoch(number), digest)

    def keep(self, scan: LandmarkScan) -> None:
        """Store `scan`, so that the next scan needn't read the whole chain."""
        self.scan = scan
        if self._is_upgraded:
            row = scan.landmarks + scan.stop.to_bytes(8, "big")
            self._effects.persist({SCANNED_ROW: row}, sync=False)

    def shown(self) -> list[bytes]:
        """Return the encoded signatures that other clusters get: those of the certificate, and later ones."""
        certified = self.certificate.attestations if self.certificate else []
        later = (
            attestation
            for attestation in self._held.values()
            if attestation.statement.number > self._certified
        )
        return [attestation.encode() for attestation in (*certified, *later)]

    def take(self, signed: Iterable[Signed], asked: int = 0) -> None:
        """Collect the signatures in `signed`, and store a certificate once a threshold of members has signed the same
        digest. Ignore non-members and uncertified blocks. `asked`: the block for which a source requests a
        certificate."""
        authority, certified = self._certificates.authority, self._certificates.certified
        if self._asked < asked <= certified:
            self._asked = asked
        found: dict[Statement, dict[Recipient, bytes]] = {}
        for attestation, signer in (*((held, by) for by, held in self._held.items()), *signed):
            since, number, _ = statement = attestation.statement
            quorum = authority.quorum_of(number)
            if since == quorum.since and quorum.member(signer) and number <= certified:
                found.setdefault(statement, {})[signer] = attestation.signature
                if self._last_of(signer) < number:
                    self._held[signer] = attestation
        for statement, signatures in found.items():
            if len(signatures) >= authority.quorum_of(statement.number).threshold:
                self._store(
                    Certificate(
                        statement, tuple([signatures[member] for member in sorted(signatures)])
                    )
                )

    def _store(self, certificate: Certificate) -> None:
        """Persist `certificate` if it is newer than the stored one, which lets pruning advance to its block. Do
        nothing before the upgrade, or if that block is pruned."""
        number = certificate.number
        if self._is_upgraded and number > self._certified and number >= self._chain.first_linked():
            self.certificate, self._is_linked = certificate, True
            # Standbys only get synced writes.
            self._effects.persist(linked_batch(number, certificate.encode()), sync=True)

    def _last_of(self, member: Recipient) -> int:
        return self._held[member].statement.number if member in self._held else 0

    @property
    def _certified(self) -> int:
        return self.certificate.number if self.certificate else 0

    @property
    def _is_upgraded(self) -> bool:
        """Whether the data format excludes masters before release 0.10.0, which would prune their copies
        regardless of the rows."""
        return int(self._reader.get(FORMAT_ROW) or 0) >= TRUE_BLOCKS_FORMAT + CERTIFIED_LANDMARKS


def can_link_all(genesis: Genesis, chain: RootStore) -> bool:
    """Return whether `chain` still has every root block since block 0, so that their parent hashes prove its
    landmarks without a certificate."""
    return not (chain.first_linked() or genesis.first_block)


def stored_certificate(chain: RootStore) -> Certificate | None:
    """Return a chain's last certificate of landmarks. Raises InvalidInput."""
    return read_certificate(encoded) if (encoded := chain.landmark_certificate()) else None


def read_certificate(encoded: bytes) -> Certificate:
    """Decode a certificate of landmarks, or a single signature in that format. Raises InvalidInput."""
    statement, signatures = Certificate.decode(encoded)
    return Certificate(LandmarkStatement(*statement), signatures)


def landmark_signers(genesis_hash: Hash32, encoded: Iterable[bytes]) -> list[Signed]:
    """Decode signatures of landmarks, and return each with its signer. Raises InvalidInput."""
    found = (read_certificate(row).attestations[0] for row in encoded)
    return [
        (
            attestation,
            signer_of_text(attestation.statement.text(genesis_hash), attestation.signature),
        )
        for attestation in found
    ]


def _whole_hash(block: RootBlock) -> Hash32:
    """Hash the whole encoding of `block`, and not only its header. Leave out `block.demand` (whether transactions
    had to wait) unless the header commits to it: otherwise, clusters may store different values."""
    return keccak(
        (block if record_of(block.header) else replace(block, demand=Demand.MET)).encode()
    )
