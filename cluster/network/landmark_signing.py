"""The leading master signs landmarks for its members, and exchanges those signatures with its sources.
The logic is in quarkparsec/root/members/landmarks.py."""

import asyncio
import logging
from typing import Annotated, Final

import msgspec

from cluster.network.attesting import Attesting
from cluster.network.fetching import Quantity
from cluster.network.signing import Signing
from cluster.network.source_client import SourceClient
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.errors import QuarkparsecError
from quarkparsec.network.attestation_exchange import SHOWN_MAX
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.members.landmarks import landmark_signers, read_certificate
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.members import Attestations, ShareLandmarkSignatures

WAITING_S: Final = 2
"""The pause between requests to a source while landmarks wait for their certificate."""

IDLE_S: Final = 16
"""The pause at other times. Only a producer that has no certificate yet can want one unexpectedly."""

log = logging.getLogger("members")


class _Signatures(msgspec.Struct):
    wanted: Quantity
    signatures: Annotated[list[str], msgspec.Meta(max_length=SHOWN_MAX)]


class LandmarkSigning:
    """The signatures of landmarks in one leading master."""

    def __init__(
        self,
        genesis_hash: Hash32,
        machine: RootMachine,
        signing: Signing,
        attesting: Attesting,
    ) -> None:
        self._genesis_hash: Final = genesis_hash
        self._machine: Final = machine
        self._landmarks: Final = machine.role.landmarks
        self._signing: Final = signing
        self._attesting: Final = attesting
        self._round: asyncio.Task[None] | None = None

    def tick(self) -> None:
        """Start signing the landmarks that need a certificate, if any. Call this a few times a second."""
        is_idle = self._round is None or self._round.done()
        if is_idle and self._machine.role.attester.keys and self._signers(self._wanted):
            self._round = asyncio.create_task(self._sign(self._wanted))

    def close(self) -> None:
        """Cancel the round of signing that is in progress."""
        if self._round is not None:
            self._round.cancel()

    def answer(self, query: ShareLandmarkSignatures) -> Attestations:
        """Answer a gateway. Raises InvalidInput."""
        signed = [
            (read_certificate(encoded).attestations[0], Recipient(by))
            for encoded, by in query.signatures
        ]
        self._attesting.request(self._landmarks.take, signed)
        return Attestations(self._wanted, self._landmarks.shown())

    async def keep_exchanging(self, url: str) -> None:
        """Exchange signatures with a source until the task is cancelled."""
        client, theirs = SourceClient(url), list[bytes]()
        try:
            while True:
                try:
                    theirs = await self._exchange(client, theirs)
                except QuarkparsecError as error:  # the requests for its blocks report that
                    log.debug("%s exchanges no signatures of landmarks: %s", client.name, error)
                await client.close()
                ours = self._landmarks.shown()
                for _ in range(IDLE_S // WAITING_S):
                    await asyncio.sleep(WAITING_S)
                    if self._wanted or self._landmarks.shown() != ours:
                        break
        finally:
            await client.close()

    async def _exchange(self, client: SourceClient, theirs: list[bytes]) -> list[bytes]:
        """Send a source the signatures that aren't among `theirs`, store those that it returns, and return them."""
        offer = [
            data(signature) for signature in self._landmarks.shown() if signature not in theirs
        ]
        answer = await client.call(_Signatures, "qp_exchangeLandmarkSignatures", offer)
        theirs = list(map(parse_data, answer.signatures))
        signed = landmark_signers(self._genesis_hash, theirs)
        self._attesting.request(self._landmarks.take, signed, int(answer.wanted, 16))
        return theirs

    async def _sign(self, number: int) -> None:
        """Scan the landmarks up to block `number`, and sign their digest with each eligible member key."""
        landmarks = self._landmarks
        try:
            while landmarks.scan.stop != number + 1:
                scan = await self._signing.read(
                    lambda view: landmarks.scan.towards(view.chain, number)
                )
                self._attesting.request(landmarks.keep, scan)
            digest = await self._signing.read(lambda view: landmarks.scan.digest(view.chain))
            statement = landmarks.statement(number, digest)
            signed = [
                await self._attesting.attest(address, statement)
                for address in self._signers(number)
            ]
            self._attesting.request(landmarks.take, filter(None, signed))
        except QuarkparsecError as error:  # a later certificate may have let the block be pruned
            log.info("the landmarks up to block %d aren't signed: %s", number, error)
        await asyncio.sleep(IDLE_S if self._signers(number) else 0)

    @property
    def _wanted(self) -> int:
        """The block up to which the landmarks need signatures; 0 if none do."""
        return self._landmarks.wanted(produces=not self._machine.role.follows)

    def _signers(self, number: int) -> list[Recipient]:
        """Return this cluster's member keys that may sign the landmarks up to block `number` now."""
        role = self._machine.role
        keys = self._landmarks.signers(number, role.attester.keys) if number else ()
        waits = role.is_paused or role.lacks_anchor
        return [key for key in keys if not (waits or role.attester.obstacle(key))]
