"""The leading master's work for a chain's members: it signs with their keys, and exchanges attestations with its
sources and followers. quarkparsec/root/members decides."""

from __future__ import annotations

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
from quarkparsec.errors import QuarkparsecError, Rejected, Unavailable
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


class _Shown(msgspec.Struct):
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
        """`on_certificate` is called when the cluster has learned of one."""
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
        self._round: asyncio.Task[None] | None = None
        self.is_signing = False
        """Whether a round has begun, and its pause hasn't ended."""
        self._changed = asyncio.Event()

    @property
    def has_members(self) -> bool:
        """Whether there is anything to do."""
        return self._certifier.certificates.has_members

    def status(self, *, has_news: bool = True) -> wire.Certification | None:
        """What gateways show."""
        found = certification(
            now_ms(), self._certifier, self._attester, self._accused, has_news=has_news
        )
        return found and replace(found, trouble=found.trouble or self._key_file.trouble)

    def tick(self) -> None:
        """Look at the files. Call this a few times a second."""
        if self.has_members:
            self._read_keys()
            self._accused = self._files.accused_members()
            self.go_on()

    def go_on(self) -> None:
        """There may be something new to sign or to show."""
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
        """Sign nothing more."""
        self._key_file.close()
        if self._round is not None:
            self._round.cancel()

    # --- requests

    def answer(self, query: wire.MemberQuery) -> Message:
        """Answer a gateway. Raises InvalidInput."""
        certificates = self._certifier.certificates
        match query:
            case wire.ShareAttestations():
                shown = [(Attestation.decode(it), Recipient(by)) for it, by in query.attestations]
                self._count(shown, is_for_sources=True)
                return answer_to(self._certifier, query.after)
            case wire.ReadCertificate():
                found = certificates.from_block(query.block) if query.block else certificates.last
                return Nothing() if found is None else Encoded(found.encode())
            case wire.ReadQuorumChanges():
                return quorum_changes(certificates, self._chain, query.skipped)

    def begin(self, address: Recipient, status: NetworkStatus, accepted: int = 0) -> None:
        """Let a member's key sign, also the `accepted` block, if it waits there. Raises Rejected."""
        held = self._machine.importer.held
        if status.follows and (status.is_syncing or status.trouble) and not held:
            raise Rejected(
                "this cluster may lack blocks that the key has signed: "
                f"{status.trouble or 'it is catching up'}"
            )
        self._read_keys()
        self._driver.run(
            lambda: self._machine.request(now_ms(), self._attester.begin, address, accepted, held)
        )

    # --- what the machine announces

    def announced(self, effect: MaySign | Equivocated) -> None:
        """Sign what is durable now, or save the evidence against a member."""
        if isinstance(effect, MaySign):
            self._round = asyncio.create_task(self._sign(effect))
            return
        log.error("the member %s has signed two histories; tell the other members", effect.member)
        try:
            if (evidence := against_member(self._genesis, self._chain, effect)) is not None:
                self._files.save_against_member(evidence)
        except OSError as error:
            log.error("the evidence can't be written: %s; make room on the disk", error.strerror)

    async def _sign(self, effect: MaySign) -> None:
        signed = await asyncio.gather(*(self.attest(*each) for each in effect.statements))
        # If the machine has stopped, the master will be closed.
        with contextlib.suppress(QuarkparsecError):
            self._count(filter(None, signed), is_for_sources=True)
        await asyncio.sleep(ATTEST_MS / 1000)
        self.is_signing = False
        self.go_on()

    async def attest(
        self, address: Recipient, statement: Statement
    ) -> tuple[Attestation, Recipient] | None:
        """Sign with a member's key; None if that is gone or out of reach."""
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
        try:
            shown = with_signers(self._genesis.hash, (await _ask(client, RECALL)).attestations)
        except QuarkparsecError:  # the requests for its blocks report that
            shown = None
        self._attester.recall(url, shown)
        self.go_on()

    async def _exchange(self, client: SourceClient, exchange: AttestationExchange) -> None:
        answer = await _ask(client, exchange.request(now_ms()))
        signed = with_signers(self._genesis.hash, answer.attestations)
        exchange.answered(answer)
        self._count(signed, is_for_sources=False)

    def _count(
        self, signed: Iterable[tuple[Attestation, Recipient]], *, is_for_sources: bool
    ) -> None:
        machine, certificates = self._machine, self._certifier.certificates
        before = certificates.last, certificates.missed
        self._driver.run(lambda: machine.hear(now_ms(), machine.role.hear, signed, is_for_sources))
        if (certificates.last, certificates.missed) != before:
            self._on_certificate()
        self.go_on()

    def request(self, act: Callable[..., None], *arguments: object) -> None:
        """Run `act` as a step of the machine. Errors are ignored: if it has stopped, the master will be closed."""
        with contextlib.suppress(QuarkparsecError):
            self._driver.run(lambda: self._machine.request(now_ms(), act, *arguments))

    def _read_keys(self) -> None:
        if self._key_file.refresh():
            self._attester.keys = tuple(self._key_file.keys)


async def _ask(client: SourceClient, request: wire.Attestations) -> wire.Attestations:
    params = request.after, list(map(data, request.attestations))
    answer = await client.call(_Shown, "qp_exchangeAttestations", *params)
    return wire.Attestations(int(answer.after, 16), list(map(parse_data, answer.attestations)))
