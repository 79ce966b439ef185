"""Source polling: the leading master fetches blocks with one task for each source. The logic is in
quarkparsec/network/follower.py."""

import asyncio
import contextlib
import logging
import secrets
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.network.attesting import Attesting
from cluster.network.evidence_files import EvidenceFiles
from cluster.network.fetching import SourcePeer, describe_source_error, fetch
from cluster.network.landmark_signing import LandmarkSigning
from cluster.network.member_log import MemberLog
from cluster.network.proving import Prover, fetch_anchor
from cluster.network.signing import Signing
from cluster.network.source_client import SourceClient
from cluster.runtime.driver import Driver, clock_ahead_ms, now_ms
from quarkparsec.chain.signed import SignedBlock
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.network.block_range import range_bytes_max
from quarkparsec.network.evidence import Evidence
from quarkparsec.network.follower import BEFORE_ANCHOR, Follower
from quarkparsec.network.sources import FETCH_WAIT_MS, NAME_BYTES, introduction, read_answer
from quarkparsec.network.tenure_exchange import exchange, send_signer_changes
from quarkparsec.primitives.store import Reader
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.states import Refuted
from quarkparsec.types import Hash32
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.members import MemberQuery, ShareLandmarkSignatures
from quarkparsec.wire.network import NetworkStatus, PauseStatus

INLINE_RANGE_BYTES_MAX: Final = 2**14
"""A larger block range is authenticated in a thread."""

PAUSE_WAIT_MS: Final = 2_000
"""How long the answer to a pause waits for the last imports and signatures. The request mustn't time out."""

_PAUSE_POLL_S: Final = 0.02

log = logging.getLogger("network")


class SourcePoller:
    """Polls the sources of one leading master, and publishes its network status to the gateways."""

    def __init__(
        self,
        identity: Identity,
        machine: RootMachine,
        driver: Driver,
        reader: Reader,
        signing: Signing,
        tell: Callable[[NetworkStatus], None],
    ) -> None:
        self._genesis: Final = identity.genesis
        self._trusted: Final = identity.config.trusted
        self._driver: Final = driver
        self._machine: Final = machine
        self._signing: Final = signing
        self._publish: Final = tell
        self._files: Final = EvidenceFiles(identity.folder)
        self._follower: Final = Follower(
            now_ms(), identity.genesis, machine, machine.role, machine.importer, reader
        )
        self.attesting: Final = Attesting(identity, machine, driver, reader, self._certified)
        self.landmarks: Final = LandmarkSigning(
            identity.genesis.hash, machine, signing, self.attesting
        )
        self._had_members = False
        """Whether the tasks exchange attestations, too."""
        self._name: Final = secrets.token_bytes(NAME_BYTES)
        self._tasks: list[asyncio.Task[None]] = []
        self._changed = asyncio.Event()
        self._member_log: Final = MemberLog()
        self._with_anchor: Final[set[str]] = set()
        """The URLs of the sources that have served the anchor."""
        self._unsaved = ""
        """An accusation whose file couldn't be written."""
        self.status = NetworkStatus(
            follows=machine.role.follows,
            trouble=BEFORE_ANCHOR if machine.role.lacks_anchor else "",
            lacks_anchor=machine.role.lacks_anchor,
            certification=self.attesting.status(),
        )

    def tick(self) -> None:
        """Update and report the follower's status. Call this a few times a second, and after an operator's
        request."""
        self._read_evidence()
        self._follower.tick(now_ms(), now_ms() + clock_ahead_ms())
        self.attesting.tick()
        self.landmarks.tick()
        self.committed()
        self._report()

    def fresh_status(self) -> NetworkStatus:
        """Return the status of this moment. `status` is only the last report, and is too old to judge an order by."""
        self._report()
        return self.status

    def committed(self) -> None:
        """React to a committed block: restart the tasks if the role has changed, and wake them to fetch and sign
        more."""
        had_members, self._had_members = self._had_members, self.attesting.has_members
        if self._follower.update(now_ms()) or had_members != self._had_members:
            self._cancel()
            for_members = self.attesting.keep_exchanging, self.landmarks.keep_exchanging
            works = self._poll, *(for_members if self._had_members else ())
            self._tasks = [
                asyncio.create_task(work(url)) for work in works for url in self._follower.urls
            ]
            for task in self._tasks:
                task.add_done_callback(self._ended)
            self._report()
        if self._tasks:
            self._wake()
        self._signing.sign_for_retired_keys()
        self.attesting.wake()
        certification, certificates = (
            self.status.certification,
            self._machine.role.certifier.certificates,
        )
        if certification is not None and certification.certified != certificates.certified:
            self._report()

    def answer(self, query: MemberQuery | ShareLandmarkSignatures) -> Message:
        """Answer a gateway about the members. Raises InvalidInput."""
        if isinstance(query, ShareLandmarkSignatures):
            return self.landmarks.answer(query)
        return self.attesting.answer(query)

    def _certified(self) -> None:
        """React to a new certificate, which may have changed the cluster's role."""
        self._report()
        self.committed()

    def refuted(self, effect: Refuted) -> None:
        """Handle a block that the machine has found invalid, and save the evidence if there is any."""
        if (evidence := self._follower.refuted(now_ms(), effect)) is not None:
            self._save_evidence(evidence)

    async def pause(self, is_paused: bool) -> PauseStatus:
        """Pause or resume the follower, wait briefly for that to take effect, and return the status. Raises
        Rejected."""
        machine, role = self._machine, self._machine.role

        def is_settled() -> bool:
            is_signing = is_paused and self.attesting.is_signing
            return role.is_paused == is_paused and role.is_pause_settled and not is_signing

        self._driver.run(lambda: machine.request(now_ms(), role.pause, is_paused))
        self.tick()
        end_ms = now_ms() + PAUSE_WAIT_MS
        while now_ms() < end_ms:
            if is_settled():
                break
            await asyncio.sleep(_PAUSE_POLL_S)
        last = role.attester.last_signed()
        signed = [
            (bytes(key), int(statement.number), bytes(statement.block_hash))
            for key, statement in last.items()
        ]
        return PauseStatus(is_settled(), machine.head.number, machine.head.hash, signed)

    def close(self) -> None:
        """Cancel all polling and signing."""
        self.attesting.close()
        self.landmarks.close()
        self._cancel()

    def _cancel(self) -> None:
        for task in self._tasks:
            task.cancel()

    # --- tenures

    async def receive_signer_change(self, packed: bytes) -> None:
        """Handle a signer change that another cluster has sent unasked. Raises InvalidInput, Unavailable."""
        succession = await self._signing.read_succession(packed)
        if self._follower.accepts_unsolicited_successions:
            await self.show(succession)

    async def show(self, succession: SignedBlock) -> None:
        """Accept the signer change `succession` if it leads to a higher tenure. Gateways are notified before the next
        block."""
        self._driver.run(lambda: self._machine.learn(now_ms(), succession))
        self.committed()
        self._report()

    async def proof_after(self, known: Hash32) -> Sequence[SignedBlock]:
        """Return the page of the highest tenure's proof that follows the hash `known`. Raises Unavailable."""
        return await self._signing.proof_after(known)

    async def _exchange(self, client: SourceClient, tenure: Hash32) -> None:
        """Exchange proofs of tenures with a source. If this fails, the source's blocks may still be good, and a later
        answer begins another exchange."""
        try:
            await exchange(self, self._follower.tenure, SourcePeer(client, self._genesis), tenure)
        except QuarkparsecError as error:
            log.info(
                "%s reports another tenure, but the exchange of proofs failed: %s",
                client.name,
                error,
            )

    async def _prove(self, client: SourceClient, number: int | None) -> None:
        """Fetch a proof of the certified block `number`, or of the last certified block, and pass it to the follower.
        Errors are only logged."""
        try:
            prover = Prover(
                self._genesis, self._trusted, [client], log.info, self._follower.last_final
            )
            _, proven = await prover.prove_alone(client, number, wait_s=0)
            self._driver.run(lambda: self._follower.take_proven(now_ms(), proven.block))
        except QuarkparsecError as error:
            log.debug("%s proves no block: %s", client.name, error)

    # --- sources

    async def _fetch_anchor(self, url: str, client: SourceClient) -> None:
        """Fetch the anchor from the source `url`, once, while this cluster lacks it. Raises Unavailable if the source
        doesn't have it."""
        anchor = self._machine.role.anchor
        if (
            self._machine.role.follows
            and (wanted := anchor.missing)
            and url not in self._with_anchor
        ):
            block = await fetch_anchor([client], self._genesis, wanted, self._trusted)
            self._driver.run(lambda: self._machine.request(now_ms(), anchor.take, block))
            self._with_anchor.add(url)

    async def _fetch_signatures(self, url: str, client: SourceClient) -> None:
        """Ask a source for the signatures that this cluster lacks. If it lacks them too, its blocks may be good."""
        for number in self._follower.missing_signatures(now_ms(), url):
            try:
                packed = await client.call(bytes, "qp_getSignedRoot", number)
                signature = self._follower.read_signature(number, packed)
                self._driver.run(partial(self._follower.take_signature, now_ms(), signature))
            except QuarkparsecError as error:
                log.debug("%s sends no signature of block %d: %s", client.name, number, error)

    async def _poll(self, url: str) -> None:
        """Poll the source `url` until the task is cancelled, and log when it fails or recovers."""
        client = SourceClient(url)
        logged: str | None = None
        try:
            while True:
                await self._until_due(url)
                reason = await self._poll_once(url, client)
                if not self._machine.role.follows:  # a producer doesn't need its former sources
                    continue
                if reason and reason != logged:
                    log.warning(
                        "skipping source %s: %s; if this persists, check it, or follow another",
                        client.name,
                        reason,
                    )
                elif logged and not reason:
                    log.info("source %s has recovered", client.name)
                logged = reason
        finally:
            await client.close()

    async def _until_due(self, url: str) -> None:
        while (left_ms := self._follower.due_ms(url) - now_ms()) > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(left_ms / 1000):
                    await self._changed.wait()

    async def _poll_once(self, url: str, client: SourceClient) -> str | None:
        """Fetch one block range from the source `url`, and pass it to the follower. Returns why that failed, or
        None."""
        follower = self._follower
        request, tip = follower.request(url), follower.tip
        try:
            await self._fetch_anchor(url, client)
            name = (
                introduction(self._name, follower.revision) if self._machine.role.follows else b""
            )
            answer = await fetch(
                client, self._genesis, request, name, range_bytes_max(tip.shard_count)
            )
            if tenure := follower.begin_exchange(now_ms(), url, answer):
                await self._exchange(client, tenure)
            for number in follower.to_prove(now_ms(), url, answer):
                await self._prove(client, number)
            await self._fetch_signatures(url, client)
            read = partial(read_answer, self._genesis, self._trusted, tip, request, answer)
            found = (
                read()
                if len(answer.packed) <= INLINE_RANGE_BYTES_MAX
                else await asyncio.to_thread(read)
            )
        except QuarkparsecError as error:
            follower.fail(now_ms(), url, describe_source_error(error))
            self._wake()
            if not isinstance(error, Unavailable) and follower.asks_for_proof(now_ms(), url):
                with contextlib.suppress(QuarkparsecError):  # the first error says more
                    await send_signer_changes(
                        SourcePeer(client, self._genesis), self, follower.tenure
                    )
            await client.close()
            return describe_source_error(error)
        if isinstance(found, Evidence):
            reason = f"{found}; if the members have that source's history, this cluster needs `quarkparsec rewind`"
            follower.fail(now_ms(), url, reason)
            if follower.is_stopped_by(found) and not follower.accusation:
                self._save_evidence(found)
            self._wake()
            return None if follower.accusation else reason
        # If the machine has stopped, the master will be closed.
        with contextlib.suppress(QuarkparsecError):
            self._driver.run(lambda: follower.take(now_ms(), url, request, answer, found))
        # Gateways must soon learn of a source that has come up, or has found a route to the producer.
        if request.wait_ms < FETCH_WAIT_MS:
            self._report()
        return None

    def _save_evidence(self, evidence: Evidence) -> None:
        """Save `evidence` against the producer, which stops this follower."""
        try:
            self._files.save(evidence)
        except OSError as error:
            self._unsaved = f"{evidence}. The evidence can't be written: {error.strerror}"
        self._read_evidence()
        asyncio.get_running_loop().call_soon(self.committed)

    def _read_evidence(self) -> None:
        follower = self._follower
        follower.accusation = (
            self._unsaved or self._files.find_accusation(follower.is_stopped_by) or ""
        )

    def _report(self) -> None:
        """Recompute the network status. If it has changed, publish it, and log the important changes."""
        status = self._follower.status(now_ms())
        trouble = status.trouble or ("" if status.follows else self._signing.key_file.trouble)
        has_news = not (status.follows and (status.trouble or status.is_syncing))
        status = replace(
            status, trouble=trouble, certification=self.attesting.status(has_news=has_news)
        )
        before, self.status = self.status, status
        if status == before:
            return
        self._publish(status)
        self._member_log.follow(status.certification)
        if status.follows != before.follows:
            log.info(
                "this cluster %s the chain from now on",
                "follows" if status.follows else "produces",
            )
        if status.lost_from != before.lost_from and status.lost_from:
            log.error("this cluster has stopped serving blocks, because %s", status.trouble)
        elif status.trouble != before.trouble and status.has_evidence:
            log.error(
                "this cluster stays at its last good block: %s; tell the chain's other users",
                status.trouble,
            )
        elif status.trouble != before.trouble and status.trouble and not status.follows:
            log.warning(
                "nobody can follow the new blocks: %s; see docs/how-to/handover.md",
                status.trouble,
            )

    def _wake(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    def _ended(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()) is not None:
            self._driver.fail(error)
