"""Lazy signing: the signed root blocks that a master serves to followers.

A producer signs a block when somebody asks for it, so signing delays no commit, and only what is committed is signed.
A follower passes on the signatures that it has stored. So each block range ends with a signature, and at the latest
with a block that changes the producer or the owner. It also ends before a new revision of the rules, so that a
follower of an older release gets all blocks that it can execute.
"""

from bisect import bisect_right
from itertools import chain, islice, pairwise
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.chain.signed import (
    BlockSignature,
    Key,
    SignedBlock,
    is_appointed,
    is_succession,
)
from quarkparsec.codec.quantities import data
from quarkparsec.errors import PrunedHistory, Unavailable
from quarkparsec.limits import RANGE_BLOCKS_MAX, RANGE_UNSIGNED_MAX, SIGNER_CHANGES_PER_ANSWER
from quarkparsec.primitives.store import Reader
from quarkparsec.root.directory import Directory
from quarkparsec.root.signers.role import RESUME, Role
from quarkparsec.root.store import RootStore
from quarkparsec.types import Epoch, Hash32
from quarkparsec.wire.network import SignedRoots

RANGE_GAS: Final = 60_000_000
"""A block range ends with the block that reaches this: 3,000 payments, or half a megabyte."""

RANGE_ROOT_BYTES: Final = 2**22
"""A range ends with the root block that brings it to this size. Root blocks may have many shards and long
allow-lists."""


class SignedChain:
    """A root chain with the keys of its cluster."""

    def __init__(self, genesis: Genesis, reader: Reader, role: Role) -> None:
        self.genesis: Final = genesis
        self.chain: Final = RootStore(reader)
        self._directory: Final = Directory(reader, genesis)
        self._keys: Final = role.keys
        self._signing_refusal: Final = role.signing_refusal
        self._follows: Final = role.follows
        self._authority: Final = role.tenures.authority
        self._ahead: Final = role.tenures.ahead

    def roots(self, first: Epoch, count: int) -> SignedRoots:
        """Return about `count` root blocks from `first` on, with a signature of the last, which is made now if
        possible.

        The range ends at a change of the signers or of the revision, or when it is full, but continues until a block
        has a signature. It is empty if no signature covers `first` yet.

        Raises PrunedHistory, and Unavailable if no signature will come.
        """
        self._check_is_kept(first)
        head = self.chain.head_number()
        last = self._last_of_revision(first, min(head, first + min(count, RANGE_BLOCKS_MAX) - 1))
        blocks: list[RootBlock] = []
        encoded: list[bytes] = []
        signature = None
        gas = size_bytes = 0
        for number in range(first, min(head + 1, first + RANGE_UNSIGNED_MAX)):
            block = self.chain.require(number)
            if blocks and is_appointed(block):
                signature = self._signature(blocks[-1]) or signature
                if signature or not self._authority.quorum_of(number).members:
                    break
            blocks.append(block)
            encoded.append(block.encode())
            gas, size_bytes = gas + block.header.gas_used, size_bytes + len(encoded[-1])
            is_full = number >= last or gas >= RANGE_GAS or size_bytes >= RANGE_ROOT_BYTES
            is_end = is_full or is_succession(block)
            signature = (
                self._signature(block) if is_end else self.chain.signature(number)
            ) or signature
            if is_end and signature:
                break
        if signature is None:
            self._check_may_sign(blocks[:1])
            return SignedRoots([], [], b"")
        stop = signature.number + 1 - first
        participants = [list(block.participants) for block in blocks[:stop]]
        return SignedRoots(encoded[:stop], participants, signature.encode())

    def unsigned_roots(self, first: Epoch, count: int) -> SignedRoots:
        """Return at most `count` committed root blocks from `first` on, without a signature. Raises PrunedHistory.

        They stop after a block that changes the signers, so that the next producer can sign what follows.
        """
        self._check_is_kept(first)
        roots, gas, size_bytes = SignedRoots([], [], b""), 0, 0
        for block in map(self.chain.require, range(first, first + min(count, RANGE_BLOCKS_MAX))):
            roots.blocks.append(block.encode())
            roots.participants.append(list(block.participants))
            gas, size_bytes = gas + block.header.gas_used, size_bytes + len(roots.blocks[-1])
            if gas >= RANGE_GAS or size_bytes >= RANGE_ROOT_BYTES or is_succession(block):
                break
        return roots

    def successions(self, after: Epoch) -> list[SignedRoots]:
        """Return a page of the signed blocks after block `after` that change the producer or the owner.

        It stops before the first block whose rules have members. Raises Unavailable if a signature is missing.
        """
        found = []
        for number in islice(self._directory.successions(after), SIGNER_CHANGES_PER_ANSWER):
            block = self.chain.require(number)
            if block.rules and block.rules.members:
                # from there on, light clients need certificates
                break
            if (signature := self._signature(block)) is None:
                self._check_may_sign([block])
                raise Unavailable(f"this node lacks the signature of block {number}")
            found.append(SignedRoots([block.encode()], [[]], signature.encode()))
        return found

    def proof_after(self, known: Hash32) -> list[SignedBlock]:
        """Return a page of the signed blocks that changed the signers, which together prove who produces now.

        They include changes that this cluster has received but not imported. The page starts after the block with the
        hash `known`, or at the beginning if that isn't among them.
        """
        numbers, ahead = list(self._directory.successions(Epoch(0))), self._ahead
        hashes = [
            *map(self.chain.hash_of, numbers),
            *(succession.root.hash for succession in ahead),
        ]
        start = hashes.index(known) + 1 if known in hashes else 0
        blocks = map(self.chain.require, numbers[start:])
        own = (SignedBlock(block, (), self._signature(block)) for block in blocks)
        proof = chain(own, ahead[max(0, start - len(numbers)) :])
        return list(
            islice(
                (succession for succession in proof if succession.signature),
                SIGNER_CHANGES_PER_ANSWER,
            )
        )

    def retired_signature(self, first: int) -> BlockSignature | None:
        """Make the next signature, from block `first` on, that followers need from a retired key of this cluster.

        Blocks are only signed on request, so the old key must sign those before it can be destroyed. Returns None if
        none is left. Raises Unavailable.
        """
        kept = max(self.chain.first_kept(), self.genesis.first_block + 1)
        starts = sorted({max(1, tenure.since) for tenure in self._authority.tenures})
        for start, stop in pairwise(starts):
            number = max(first, start)
            if number >= stop or self.key_of(start) is None or self.chain.signature(stop - 1):
                continue
            succession = next(self._directory.successions(Epoch(number - 1)), stop)
            if succession < min(kept, stop):
                return self._signature(self.chain.require(succession))
            if (number := max(number, kept)) < stop:
                found = self.roots(Epoch(number), stop - number).signature
                return BlockSignature.decode(found) if found else None
        return None

    def key_of(self, number: int) -> Key | None:
        """Return the key that signs block `number`, or None if this cluster lacks it or may not use it."""
        producer = self._authority.producer_of(number)
        return None if producer is None or self._signing_refusal else self._keys.get(producer)

    def obstacle(self, number: int) -> str | None:
        """Return why this cluster can't sign block `number`, or None if it can."""
        producer = self._authority.producer_of(number)
        if producer is None:
            return (
                "this chain has no producer; `quarkparsec change-rules --producer new` names one"
            )
        if producer not in self._keys:
            return f"this cluster lacks the key of the producer, {data(producer)}"
        if self._signing_refusal:
            return f"this cluster signs nothing, because {self._signing_refusal}; {RESUME} overrides this"
        return None

    def _check_is_kept(self, first: int) -> None:
        if first < max(self.chain.first_kept(), self.genesis.first_block + 1):
            raise PrunedHistory(f"block {first} is no longer kept, or can't be executed again")

    def _last_of_revision(self, first: int, last: int) -> int:
        """Return the last block from `first` to `last` whose rules have the same revision as those of `first`."""

        def revision(number: int) -> int:
            return self.chain.require(number).revision

        if last <= first or (own := revision(first)) == LATEST_REVISION:
            return last
        return first + bisect_right(range(first + 1, last + 1), own, key=revision)

    def _signature(self, block: RootBlock) -> BlockSignature | None:
        """Return the stored signature of `block`, or else a new one if this cluster may sign it."""
        stored = self.chain.signature(block.number)
        key = None if stored else self.key_of(block.number)
        return stored if key is None else BlockSignature.make(self.genesis, block, key)

    def _check_may_sign(self, blocks: list[RootBlock]) -> None:
        """Raise Unavailable if the unsigned `blocks` will never get a signature here.

        That is so if a later block has one already, or if this cluster produces but can't sign. A follower's newly
        imported block passes, because its signature comes with the end of its range.
        """
        last = self.chain.last_signature()
        for block in blocks:
            if last is not None and block.number < last.number:
                raise Unavailable(
                    f"the node that was asked lacks the signature that covers block {block.number}"
                )
            if not self._follows and (reason := self.obstacle(block.number)):
                raise Unavailable(reason)
