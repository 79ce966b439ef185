"""Rolls a full backup forward: reads the block files of a plan, and imports their blocks up to its target.

Two rules can prevent valid blocks from being restored:

- On a chain with a producer, a follower accepts only blocks that a signature covers. Unsigned blocks are covered once
  a later block is signed by the same producer, or is certified.
- A certified block is never undone. A chain that is restored to an earlier block keeps that certificate, so it can
  only follow.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from operator import attrgetter
from typing import Final, NamedTuple

from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.signed import BlockSignature, SignedBlock, is_succession, rules_after
from quarkparsec.errors import Corrupt, InvalidInput, Rejected, UnknownRules
from quarkparsec.maintenance.backups.block_file import BlockFile, blocks_in, file_bytes_max
from quarkparsec.maintenance.backups.block_import import BlockImport
from quarkparsec.maintenance.backups.layout import BlockId, checksum_of
from quarkparsec.maintenance.backups.repository import READS_MAX
from quarkparsec.maintenance.backups.restore_plan import (
    RestorePlan,
    StoredBlockFile,
    certificates_in,
    stopped_at,
    utc_text,
)
from quarkparsec.primitives.progress import Track
from quarkparsec.root.live_spreading import exempt_batch
from quarkparsec.root.signers.role import StoredRole
from quarkparsec.root.store import signature_batch

Decrypt = Callable[[bytes], bytes]
"""Decrypts a file. Raises InvalidInput if none of the operator's keys opens it."""

Fetch = Callable[[StoredBlockFile, int], bytes | None]
"""Reads a block file with a size limit, like `Files.read`. It may fetch the following files ahead."""


class RestoreOverrides(NamedTuple):
    """The risks that the operator has accepted: unsigned last blocks, and a chain that lacks a certified block."""

    unsigned: bool = False
    before_certified: bool = False


class RollForward:
    """One restore, starting from the databases of the plan's full backup."""

    def __init__(
        self,
        plan: RestorePlan,
        chain: BlockImport,
        fetch: Fetch,
        decrypt: Decrypt,
        allowed: RestoreOverrides,
    ) -> None:
        self._fetch: Final = fetch
        self._plan: Final = plan
        self._chain: Final = chain
        self._decrypt: Final = decrypt
        self._allowed: Final = allowed
        self._has_reached_time = False
        self._follows: bool | None = None
        """Whether the writer of the last imported file was a follower."""
        self._last_covered = int(chain.head.number)
        """The last block that is in the full backup, or that a signature covers."""
        self._has_unsigned_signer_change = False
        """Whether an unsigned block after `_last_covered` changes the signers, so that later signatures prove
        nothing."""

    def run(self, track: Track) -> list[str]:
        """Import all blocks, and return notes for the operator. Raises Corrupt, Rejected, Unavailable."""
        plan, chain = self._plan, self._chain
        notes = [*self._check_manifest()]
        for number in track("executing blocks", range(chain.head.number + 1, plan.last + 1)):
            if number > chain.head.number:
                self._import_next_file()
            if self._has_reached_time:
                break
        head = plan.head
        if head and head.last.number == chain.head.number and head.last != BlockId.of(chain.head):
            raise Corrupt(
                f"the block files of {plan.repository} end with a different block than its head.json names"
            )
        if self._follows is not None:
            chain.root.write(StoredRole(follows=self._follows or None).batch(), sync=False)
        if head and head.exempt is not None:
            chain.root.write(exempt_batch(map(bytes.fromhex, head.exempt)), sync=False)
        notes += [*self._store_head_certificates(), *self._check_signatures()]
        chain.finish()
        time_s = chain.head.header.timestamp
        if time_s < (plan.target.time_s or 0) and not self._has_reached_time:
            notes.append(f"Warning: the backup ends at {utc_text(time_s)}, before --to-time")
        return notes

    def _check_manifest(self) -> Iterator[str]:
        """Raise Corrupt unless the unpacked full backup is the plan's. Yield a warning if its manifest is lost."""
        full, head = self._plan.full, self._chain.head
        name = f"{self._plan.repository}/{self._plan.full_path}"
        if full.is_guessed and head.number == full.block.number:
            yield f"Warning: the manifest of {name} was lost or damaged"
        elif (BlockId.of(head), head.header.timestamp) != (full.block, full.block_time_s):
            raise Corrupt(f"{name} doesn't match its manifest")

    # --- blocks

    def _import_next_file(self) -> None:
        """Import a file with the next block. If it is damaged, try other writers' files. Raises Corrupt, Rejected."""
        before, cause = self._chain.head.number, ""
        for file in self._plan.files_with(before + 1):
            try:
                self._import(file)
            except UnknownRules as error:
                raise Rejected(
                    f"{error}; restore with the release that wrote the backup"
                ) from error
            except InvalidInput as error:
                cause = cause or f"{self._plan.repository}/{file.path} can't be used: {error}"
            if self._has_reached_time or self._chain.head.number > before:
                return
        raise stopped_at(before, cause) if cause else self._plan.missing_after(before)

    def _import(self, file: StoredBlockFile) -> None:
        """Import the blocks and certificates of `file`, up to the target.

        Raises InvalidInput, maybe after some blocks.
        """
        chain, contents = self._chain, self._read(file)
        last, time_s = min(self._plan.last, self._plan.last_in(file)), self._plan.target.time_s
        certificates = [Certificate.decode(encoded) for encoded in contents.certificates]
        for given, is_signed in self._blocks_in(file, contents):
            if time_s is not None and given.root.header.timestamp > time_s:
                self._has_reached_time = True
                break
            self._add(given, is_signed=is_signed)
            self._follows = contents.follows
            if given.root.number == last:
                break
        else:
            raise InvalidInput(f"it ends with block {chain.head.number}, before its name says")
        for certificate in certificates:
            if certificate.number <= chain.head.number:
                self._certify(certificate, file)

    def _certify(self, certificate: Certificate, file: StoredBlockFile) -> None:
        """Store a `certificate` from `file`.

        An invalid one is fatal: the file's blocks are stored, so no retry helps.
        """
        try:
            self._chain.certify(certificate)
        except InvalidInput as error:
            cause = f"{self._plan.repository}/{file.path} can't be used: {error}"
            raise stopped_at(
                max(file.name.parent.number, self._plan.full.block.number), cause
            ) from error

    def _read(self, file: StoredBlockFile) -> BlockFile:
        """Read, verify, decrypt and decode `file`. Raises InvalidInput."""
        for _ in range(READS_MAX):
            try:
                stored = self._fetch(file, file_bytes_max(self._chain.head.shard_count))
            except Corrupt as error:
                raise InvalidInput("it is too large") from error
            if stored is None:
                raise InvalidInput("it has been deleted meanwhile")
            if checksum_of(stored) == file.name.checksum:
                break
        else:
            raise InvalidInput("its checksum is wrong, so it was cut short or changed")
        plain = self._decrypt(stored) if file.name.is_encrypted else stored
        return BlockFile.decode(plain, self._chain.genesis)

    def _blocks_in(
        self, file: StoredBlockFile, contents: BlockFile
    ) -> Iterator[tuple[SignedBlock, bool]]:
        """Yield the blocks of `file` after the head, each with whether its range is signed.

        The caller must import each block before it takes the next.
        """
        chain = self._chain
        for block_range in contents.ranges_after(file.name.first, chain.head):
            blocks = blocks_in(chain.genesis, chain.head, block_range)
            yield from ((given, blocks[-1].signature is not None) for given in blocks)

    def _add(self, given: SignedBlock, *, is_signed: bool) -> None:
        """Import `given`, and track how far signatures cover the chain."""
        has_producer = rules_after(self._chain.genesis, self._chain.head).producer is not None
        self._chain.add(given)
        if has_producer and not is_signed:
            self._has_unsigned_signer_change |= is_succession(given.root)
        elif not self._has_unsigned_signer_change:
            self._last_covered = given.root.number

    # --- signatures and certificates

    def _check_signatures(self) -> Iterator[str]:
        """Raise Rejected unless a producer's signature or a certificate covers the last restored blocks.

        If the operator has accepted unsigned blocks, yield a warning instead. A valid signature of the last block in
        head.json counts, and is stored.
        """
        chain, head = self._chain, self._plan.head
        if head is not None and head.signature and not self._has_unsigned_signer_change:
            with suppress(InvalidInput):
                signature = BlockSignature.decode(bytes.fromhex(head.signature))
                signer = signature.signer(chain.genesis)
                chain.certificates.authority.check_producer(signature.number, signer)
                if signature.is_of(chain.head):
                    chain.root.write(signature_batch(signature), sync=False)
                    return
        certificate = chain.certificates.last
        covered = max(self._last_covered, certificate.number if certificate else 0)
        if covered >= chain.head.number:
            return
        problem = f"no signature of the producer covers the blocks after {covered}"
        if not self._allowed.unsigned:
            raise Rejected(
                f"{problem}. Perhaps the cluster that wrote the backup lacked the producer's key, "
                f"or was restored and hadn't resumed producing. The last good block "
                f"is {covered}; --to-block {covered} restores up to there. "
                "If you trust the backup, restore it with --force"
            )
        yield f"Warning: {problem}"

    def _store_head_certificates(self) -> Iterator[str]:
        """Store the members' certificates from each head.json, and check that the restore undoes no certified block.

        Raises Rejected if the restored chain lacks such a block. If the operator has accepted that, the cluster is
        made a follower instead, and a warning is yielded.
        """
        chain, plan = self._chain, self._plan
        by_block = attrgetter("number")
        in_heads = sorted(
            (found for held in plan.binding.values() for found in held), key=by_block
        )
        for certificate in sorted([*in_heads, *certificates_in(plan.head)], key=by_block):
            if certificate.number <= chain.head.number:
                with suppress(InvalidInput):  # a certificate of another history is handled below
                    chain.certify(certificate)
        valid = [
            found for found in in_heads if self._lacks_block_of(found) and self._is_valid(found)
        ]
        if not valid and chain.certificates.has_members:
            valid = [found for found in self._next_in_files() if self._is_valid(found)]
        # The members of later blocks may be unknown here, so the timeline's own head is trusted without verification.
        claimed = filter(self._lacks_block_of, plan.binding.get(plan.timeline, []))
        number = max((certificate.number for certificate in (*valid, *claimed)), default=0)
        if not number:
            return
        if not self._allowed.before_certified:
            raise _before_certified_error(number)
        missed = chain.certificates.miss(valid[-1]) if valid else {}
        chain.root.write(missed | StoredRole(follows=True).batch(), sync=False)
        yield (
            f"Warning: the members have certified block {number}, which this chain lacks. So the cluster makes "
            "no blocks; it can follow one that has that block"
        )

    def _lacks_block_of(self, certificate: Certificate) -> bool:
        """Return whether the restored chain lacks the block of `certificate`. A pruned block counts as present."""
        known = self._chain.chain.hash_of(certificate.number)
        is_pruned = known is None and certificate.number < self._chain.head.number
        return not is_pruned and known != certificate.statement.block_hash

    def _next_in_files(self) -> list[Certificate]:
        """Return the first certificate after the restored head in the block files, as a list of at most one."""
        head = self._chain.head.number
        for file in self._plan.files_after(head):
            with suppress(InvalidInput):
                for certificate in map(Certificate.decode, self._read(file).certificates):
                    if certificate.number > head:
                        return [certificate]
        return []

    def _is_valid(self, certificate: Certificate) -> bool:
        """Return whether the members, as the restored chain knows them, have signed `certificate`."""
        with suppress(InvalidInput):
            self._chain.certificates.authority.check_certificate(certificate)
            return True
        return False


def check_reaches_certified(plan: RestorePlan, allowed: RestoreOverrides) -> None:
    """Raise Rejected if the restore would stop before a block that the members have certified, unless `allowed`.

    This reads only head.json, so it fails before any block is executed.
    """
    certificates = plan.binding.get(plan.timeline, [])
    if certificates and certificates[-1].number > plan.last and not allowed.before_certified:
        raise _before_certified_error(certificates[-1].number)


def _before_certified_error(number: int) -> Rejected:
    return Rejected(
        f"the members have certified block {number}, which the restored chain would lack, and a certified block is "
        "never undone. With --before-certified, you get a cluster that can only follow"
    )
