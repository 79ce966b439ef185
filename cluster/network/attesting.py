"""The leading master's work for a chain's members: it signs with their keys, and exchanges attestations with its
sources and followers. The logic is in quarkparsec/root/members."""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterable
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from cluster.bus.identity import Identity
from cluster.network.evidence_files import EvidenceFiles
from cluster.network.fetching import Quantity
from cluster.network.keys import MEMBER_KEY_FILE, KeyFile
from cluster.network.source_client import SourceClient
from cluster.runtime.driver import Driver, now_ms
from quarkparsec.chain.members.attestations import Attestation, Statement
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.crypto.signatures import sign_text
from quarkparsec.errors import CatchingUp, QuarkparsecError, Rejected, Unavailable
from quarkparsec.network.attestation_exchange import (
    RECALL,
    SHOWN_MAX,
    AttestationExchange,
    answer_to,
    with_signers,
)
from quarkparsec.network.evidence import against_member
from quarkparsec.primitives.store import Reader
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.members.answers import certification, quorum_changes
from quarkparsec.root.members.attester import ATTEST_MS, MaySign
from quarkparsec.root.members.certifier import Equivocated
from quarkparsec.root.store import RootStore
from quarkparsec.types import Recipient
from quarkparsec.wire import members as wire
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.network import NetworkStatus
from quarkparsec.wire.queries import Encoded, Nothing

log = logging.getLogger("members")


class _AttestationPage(msgspec.Struct):
    after: Quantity
    attestations: Annotated[list[str], msgspec.Meta(max_length=SHOWN_MAX)]


class Attesting:
    """The members' keys and attestations of one leading master."""

    def __init__(
        self,
        identity: Identity,
        machine: RootMachine,
        driver: Driver,
        reader: Reader,
        on_certificate: Callable[[], None],
    ) -> None:
        """`on_certificate` is called whenever the cluster has learned of a certificate."""
        self._genesis: Final = identity.genesis
        self._machine: Final = machine
        self._certifier: Final = machine.role.certifier
        self._attester: Final = machine.role.attester
        self._driver: Final = driver
        self._chain: Final = RootStore(reader)
        self._on_certificate: Final = on_certificate
        self._key_file: Final = KeyFile(identity.folder / MEMBER_KEY_FILE)
        self._files: Final = EvidenceFiles(identity.folder)
        self._accused: set[Recipient] = set()
        """The members against whom there is an evidence file."""
        self._round: asyncio.Task[None] | None = None
        self.is_signing = False
        """Whether a round of signing, or the pause after it, is in progress. At most one round runs at a time."""
        self._changed = asyncio.Event()

    @property
    def has_members(self) -> bool:
        """Whether the chain has members. Otherwise there is nothing to attest."""
        return self._certifier.certificates.has_members

    def status(self, *, has_news: bool = True) -> wire.Certification | None:
        """Return the certification status that gateways show, or None if there is none."""
        found = certification(
            now_ms(), self._certifier, self._attester, self._accused, has_news=has_news
        )
        return found and replace(found, trouble=found.trouble or self._key_file.trouble)

    def tick(self) -> None:
        """Reload the keys and the evidence files, and sign what is due. Call this a few times a second."""
        if self.has_members:
            self._read_keys()
            self._accused = self._files.accused_members()
            self.wake()

    def wake(self) -> None:
        """Wake the exchanges with the sources, and start a round of signing if there is something new to attest."""
        if not self.has_members:
            return
        self._changed.set()
        self._changed = asyncio.Event()
        if self._attester.keys and not self.is_signing:
            wanted = self._machine.role.to_attest()
            if wanted:
                self.is_signing = True
                # This may be called in the middle of a step.
                asyncio.get_running_loop().call_soon(self.request, self._attester.reserve, wanted)

    def close(self) -> None:
        """Stop signing, and close the connections to remote signers."""
        self._key_file.close()
        if self._round is not None:
            self._round.cancel()

    # --- requests

    def answer(self, query: wire.MemberQuery) -> Message:
        """Answer a gateway. Raises InvalidInput."""
        certificates = self._certifier.certificates
        match query:
            case wire.ShareAttestations():
                shown = [
                    (Attestation.decode(encoded), Recipient(by))
                    for encoded, by in query.attestations
                ]
                self._add_attestations(shown, is_for_sources=True)
                return answer_to(self._certifier, query.after)
            case wire.ReadCertificate():
                found = certificates.from_block(query.block) if query.block else certificates.last
                return Nothing() if found is None else Encoded(found.encode())
            case wire.ReadQuorumChanges():
                return quorum_changes(certificates, self._chain, query.skipped)

    def begin(self, address: Recipient, status: NetworkStatus, accepted: int = 0) -> None:
        """Allow the member key `address` to sign, including the block `accepted` if it is being held back. Raises
        Rejected."""
        held = self._machine.importer.held
        if status.follows and (status.is_syncing or status.trouble) and not held:
            kind = Rejected if status.trouble else CatchingUp
            raise kind(
                "this cluster may lack blocks that the key has signed: "
                f"{status.trouble or 'it is catching up'}"
            )
        self._read_keys()
        self._driver.run(
            lambda: self._machine.request(now_ms(), self._attester.begin, address, accepted, held)
        )

    # --- what the machine announces

    def announced(self, effect: MaySign | Equivocated) -> None:
        """Handle an `effect` of the machine: sign the statements that are durable now, or save the evidence against a
        member."""
        if isinstance(effect, MaySign):
            self._round = asyncio.create_task(self._sign(effect))
            return
        log.error("the member %s has signed two histories; tell the other members", effect.member)
        try:
            if (evidence := against_member(self._genesis, self._chain, effect)) is not None:
                self._files.save_against_member(evidence)
        except OSError as error:
            log.error("the evidence can't be written: %s; free some disk space", error.strerror)

    async def _sign(self, effect: MaySign) -> None:
        signed = await asyncio.gather(*(self.attest(*pair) for pair in effect.statements))
        # If the machine has stopped, the master will be closed.
        with contextlib.suppress(QuarkparsecError):
            self._add_attestations(filter(None, signed), is_for_sources=True)
        await asyncio.sleep(ATTEST_MS / 1000)
        self.is_signing = False
        self.wake()

    async def attest(
        self, address: Recipient, statement: Statement
    ) -> tuple[Attestation, Recipient] | None:
        """Sign `statement` with the member key `address`. Returns None if the key was removed, or its signer is
        unavailable."""
        key, text = self._key_file.keys.get(address), statement.text(self._genesis.hash)
        if key is None:
            return None
        try:
            signature = sign_text(text, key) if isinstance(key, bytes) else await key.fetch(text)
        except Unavailable:  # the status has the reason
            return None
        return Attestation(statement, signature), address

    # --- sources

    async def keep_exchanging(self, url: str) -> None:
        """Exchange attestations with a source until the task is cancelled."""
        client, exchange = SourceClient(url), AttestationExchange(self._certifier)
        try:
            while True:
                await self._until_due(exchange)
                if self._attester.wants_to_recall(url):
                    await self._recall(url, client)
                try:
                    await self._exchange(client, exchange)
                except QuarkparsecError as error:  # the requests for its blocks report that
                    log.debug("%s exchanges no attestations: %s", client.name, error)
                    await client.close()
        finally:
            await client.close()

    async def _until_due(self, exchange: AttestationExchange) -> None:
        while (left_ms := exchange.due_ms(now_ms()) - now_ms()) > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(left_ms / 1000):
                    await self._changed.wait()

    async def _recall(self, url: str, client: SourceClient) -> None:
        """Fetch the attestations that the source `url` holds, so that the attester knows what its keys have already
        signed."""
        try:
            shown = with_signers(self._genesis.hash, (await _ask(client, RECALL)).attestations)
        except QuarkparsecError:  # the requests for its blocks report that
            shown = None
        self._attester.recall(url, shown)
        self.wake()

    async def _exchange(self, client: SourceClient, exchange: AttestationExchange) -> None:
        answer = await _ask(client, exchange.request(now_ms()))
        signed = with_signers(self._genesis.hash, answer.attestations)
        exchange.answered(answer)
        self._add_attestations(signed, is_for_sources=False)

    def _add_attestations(
        self, signed: Iterable[tuple[Attestation, Recipient]], *, is_for_sources: bool
    ) -> None:
        """Pass the attestations `signed` to the machine, and call `on_certificate` if the certificates have
        changed."""
        machine, certificates = self._machine, self._certifier.certificates
        before = certificates.last, certificates.missed
        self._driver.run(
            lambda: machine.update_target(
                now_ms(), machine.role.count_attestations, signed, is_for_sources
            )
        )
        if (certificates.last, certificates.missed) != before:
            self._on_certificate()
        self.wake()

    def request(self, act: Callable[..., None], *arguments: object) -> None:
        """Run `act` as a step of the machine. Errors are ignored: if it has stopped, the master will be closed."""
        with contextlib.suppress(QuarkparsecError):
            self._driver.run(lambda: self._machine.request(now_ms(), act, *arguments))

    def _read_keys(self) -> None:
        if self._key_file.refresh():
            self._attester.keys = tuple(self._key_file.keys)


async def _ask(client: SourceClient, request: wire.Attestations) -> wire.Attestations:
    """Send `request` to a source's `qp_exchangeAttestations`, and return its attestations."""
    params = request.after, list(map(data, request.attestations))
    answer = await client.call(_AttestationPage, "qp_exchangeAttestations", *params)
    return wire.Attestations(int(answer.after, 16), list(map(parse_data, answer.attestations)))
