"""The leading master's keys: it signs root blocks for followers, and changes the producer for operators."""

import asyncio
import logging
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final, Protocol

from cluster.bus.identity import Identity
from cluster.network.keys import KEY_FILE, KeyFile, read_keys
from cluster.network.remote_signer import NotSignedYet
from cluster.runtime.driver import Driver, now_ms
from cluster.runtime.throttle import Throttle
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.codec import rlp
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.limits import SIGNER_CHANGES_PER_ANSWER
from quarkparsec.network.root_download import certified_page, signed_page
from quarkparsec.network.signed_chain import SignedChain
from quarkparsec.network.sources import PAUSE_MS_MAX, PROBE_MS
from quarkparsec.network.tenure_exchange import pack_succession, read_succession
from quarkparsec.network.urls import check_url
from quarkparsec.primitives.store import Store
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.signers.role import NetworkSettings
from quarkparsec.types import Epoch, Hash32, Recipient
from quarkparsec.wire import network as wire
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.operations import RulesChanged
from quarkparsec.wire.queries import Encoded, Nothing

INLINE_ROOTS_MAX: Final = 4
"""Root blocks that are read on the event loop instead of in a thread, for a follower that keeps up."""

HEAVY_READS_MAX: Final = 16
"""Reads that wait for the thread. They are for followers that catch up."""

HEAVY_READ_REST_FACTOR: Final = 2
"""The pause after such a read, as a multiple of its duration. So they take at most a third of the time."""

RETIRE_RETRY_S: Final = 10
"""The pause after a former key's remote signer has failed."""


log = logging.getLogger("network")


class RuleRecorder(Protocol):
    """The part of the leading master that records changes of rules. A handover is such a change."""

    async def record(self, change: RuleChange, *, is_dry_run: bool) -> RulesChanged:
        """Check a change, and unless it is a dry run, wait for the block that records it. Raises Rejected."""


class Signing:
    """Serves the leading master's signed blocks, and carries out operators' changes of the producer."""

    def __init__(
        self,
        identity: Identity,
        machine: RootMachine,
        driver: Driver,
        store: Store,
        rule_orders: RuleRecorder,
    ) -> None:
        self._genesis: Final = identity.genesis
        self.key_file: Final = KeyFile(identity.folder / KEY_FILE)
        self._machine: Final = machine
        self._driver: Final = driver
        self._store: Final = store
        self._rule_orders: Final = rule_orders
        self._thread: Final = ThreadPoolExecutor(1, "signing")
        self._throttle: Final = Throttle(
            HEAVY_READS_MAX, HEAVY_READ_REST_FACTOR, "too many followers are catching up"
        )
        self._retiring: asyncio.Task[None] | None = None
        """The task that signs the remaining blocks of former producer keys, so that those keys can be deleted."""
        self._retiring_inputs: object = None
        """The tenure, keys and signing refusal for which `_retiring` was last started; None to start it again."""
        self._followers_reported_s: Final = time.monotonic() + (PAUSE_MS_MAX + PROBE_MS) / 1000
        """The time by which every follower of this cluster has had a chance to report its last signature."""

    def tick(self) -> None:
        """Read the keys again if their file has changed."""
        if self.key_file.refresh():
            self._machine.role.keys = self.key_file.keys

    def sign_for_retired_keys(self) -> None:
        """Start storing the signatures that followers need from this cluster's former keys. Call this after each
        block."""
        role = self._machine.role
        own = role.tenures.own
        if not own.since or own.last > self._machine.head.number:
            return
        now = own.since, role.keys, role.signing_refusal
        if now != self._retiring_inputs and (self._retiring is None or self._retiring.done()):
            self._retiring_inputs, self._retiring = now, asyncio.create_task(self._retire())

    async def _retire(self) -> None:
        """Sign and store the former keys' blocks that still need it, so that those keys can be deleted."""
        first = 0
        try:
            while found := await self.read(partial(SignedChain.retired_signature, first=first)):
                self._request(self._machine.importer.keep_signature, found)
                first = found.number + 1
        except QuarkparsecError as error:
            log.debug("a former key signs nothing after block %d: %s", first, error)
            await asyncio.sleep(RETIRE_RETRY_S)
            self._retiring_inputs = None
            return
        if first:
            log.info(
                "the blocks up to %d are signed, so the former producer key can be deleted",
                first - 1,
            )

    def close(self) -> None:
        """Stop signing, and wait until the thread no longer uses the store."""
        if self._retiring is not None:
            self._retiring.cancel()
        self.key_file.close()
        self._thread.shutdown(wait=True, cancel_futures=True)

    async def answer(self, query: wire.SigningQuery) -> Message:
        """Answer a query about signed blocks or the producer. Raises InvalidInput, PrunedHistory, Rejected,
        Unavailable."""
        machine, head = self._machine, self._machine.head.number
        match query:
            case wire.Witness():
                shown = BlockSignature.decode(query.signature)
                shown.signer(self._genesis)  # a step must not fail
                self._request(machine.role.witness, machine.head, shown)
                return Nothing()
            case wire.ReadSignedRoots():
                first, count = Epoch(query.first), min(query.count, head + 1 - query.first)
                if count < 1:
                    return wire.SignedRoots([], [], b"")
                return await self.read(
                    lambda view: (view.roots if query.is_signed else view.unsigned_roots)(
                        first, count
                    ),
                    is_light=(head + 1 - first if machine.role.follows else count)
                    <= INLINE_ROOTS_MAX,
                )
            case wire.ReadSuccessions():
                return await self.read(
                    lambda view: wire.Successions(view.successions(Epoch(query.after)))
                )
            case wire.ReadTenure():
                known = Hash32(query.known)
                return await self.read(
                    lambda view: wire.TenureProof(
                        list(map(pack_succession, view.proof_after(known)))
                    )
                )
            case wire.ReadLandmarks():
                pivot = query.pivot or max(head - 1, self._genesis.first_block)
                if pivot > head:
                    raise Unavailable(f"there is no block {pivot} yet")
                return await self.read(lambda view: Encoded(signed_page(view, pivot, query.first)))
            case wire.ReadCertifiedLandmarks():
                return await self.read(
                    lambda view: Encoded(
                        certified_page(
                            view.genesis,
                            view.chain,
                            query.certified,
                            query.first,
                            query.wants_parent,
                        )
                    )
                )

    async def proof_after(self, known: Hash32) -> list[SignedBlock]:
        """Return the page of the highest tenure's proof that follows the hash `known`. Raises Unavailable."""
        return await self.read(lambda view: view.proof_after(known))

    async def read_succession(self, packed: bytes) -> SignedBlock:
        """Decode an untrusted signer change in the throttled thread. Raises InvalidInput, Unavailable."""
        return await self.read(lambda view: read_succession(view.genesis, packed))

    async def obey(
        self, order: wire.ProducerOrder, status: Callable[[], wire.NetworkStatus]
    ) -> Message:
        """Carry out an operator's `order` to resume, appoint or hand over. Raises InvalidInput, Rejected."""
        if isinstance(order, wire.Appoint) and not order.is_forced:
            await asyncio.sleep(self._followers_reported_s - time.monotonic())
        self.tick()
        role, head = self._machine.role, self._machine.head
        match order:
            case wire.Resume():
                self._request(role.resume, head)
                return Nothing()
            case wire.Appoint():
                quorum = _quorum_in(order.change) if order.change else None
                text = role.appointment(head, quorum)
                if not order.is_forced:
                    role.check_loses_nothing(head, status().sources)
                if order.signature:
                    self._request(role.appoint, head, order.signature, quorum)
                return Encoded(text.encode())
            case wire.HandOverTo():
                check_url(order.url)
                change = RuleChange(
                    Epoch(order.block),
                    producer=Recipient(order.producer),
                    expires=order.expires,
                    signatures=order.signatures or None,
                )
                role.check_hands_over(head, Recipient(order.producer))
                self._machine.check_change(change)
                if not order.is_dry_run:
                    self._request(role.expect_source, order.url)
                return await self._rule_orders.record(change, is_dry_run=order.is_dry_run)

    def _request(self, act: Callable[..., None], *arguments: object) -> None:
        self._driver.run(lambda: self._machine.request(now_ms(), act, *arguments))

    async def read[Result](
        self, read: Callable[[SignedChain], Result], *, is_light: bool = False
    ) -> Result:
        """Run `read` on the signed chain: in the throttled thread, or on the event loop if `is_light`. Missing
        signatures are fetched from a remote signer."""
        for _ in range(SIGNER_CHANGES_PER_ANSWER + 1):
            try:
                return await self._read_once(read, is_light=is_light)
            except NotSignedYet as lacking:
                await lacking.key.fetch(lacking.text)
        raise Unavailable("the remote signer has been asked too often for one answer; try again")

    async def _read_once[Result](
        self, read: Callable[[SignedChain], Result], *, is_light: bool
    ) -> Result:
        if is_light:
            return read(SignedChain(self._genesis, self._store, self._machine.role))
        async with self._throttle.turn():
            chain = SignedChain(self._genesis, self._store.snapshot(), self._machine.role)
            return await asyncio.get_running_loop().run_in_executor(self._thread, read, chain)


def network_settings(identity: Identity) -> NetworkSettings:
    """The sources that a cluster follows, the keys with which it signs, and the block that it trusts."""
    config, keys = identity.config, read_keys(identity.folder / KEY_FILE)
    return NetworkSettings(config.follow or (), keys, config.anchor_hash)


def _quorum_in(encoded: bytes) -> Quorum:
    change = RuleChange.from_item(rlp.decode(encoded))
    return Quorum(change.members or (), change.threshold or 0)
