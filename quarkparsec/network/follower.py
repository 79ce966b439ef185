"""A leading master's side of the network: it connects the sources with the root machine, and says how things stand.

The caller does the I/O. For each source, it waits until `due_ms`, sends `request`, passes the answer through
`sources.read_answer`, and reports with `take` or `fail`. After evidence, nothing more is asked or imported.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import revision_of, upgrade_advice
from quarkparsec.chain.signed import SignedBlock, rules_after
from quarkparsec.network.evidence import Evidence, invalid_block
from quarkparsec.network.sources import Answer, Request, Sources, nearest
from quarkparsec.root.clock.warnings import FOLLOWER_WAITS
from quarkparsec.root.machine import RootMachine
from quarkparsec.root.network.importer import QUEUED_BATCHES_MAX
from quarkparsec.root.network.role import RESUME
from quarkparsec.root.network.serving import SignedChain
from quarkparsec.root.states import Effect, Refuted
from quarkparsec.root.store import RootStore
from quarkparsec.store import Reader
from quarkparsec.wire.network import NetworkStatus


class Follower:
    """The sources of one leading master. There are none while it produces."""

    def __init__(
        self, now_ms: int, genesis: Genesis, machine: RootMachine, reader: Reader
    ) -> None:
        self.accusation = ""
        """The lie that has stopped this follower. The caller keeps the evidence, and sets this."""
        self.urls: tuple[str, ...] = ()
        self._genesis: Final = genesis
        self._machine: Final = machine
        self._reader: Final = reader
        self._sources = Sources(now_ms, (), 0)

    def update(self, now_ms: int) -> bool:
        """Follow a change of the role. Returns whether `urls` has changed, so that all requests are void."""
        role = self._machine.role
        urls = role.sources if role.follows and not self.accusation else ()
        if urls == self.urls:
            return False
        self.urls, self._sources = urls, Sources(now_ms, urls, self._machine.head.number)
        return True

    @property
    def tip(self) -> RootBlock:
        """The block that the next batch must follow."""
        return self._machine.importer.tip(self._machine.head)

    @property
    def revision(self) -> int:
        """The highest revision of the rules that all processes of this cluster know."""
        return self._machine.revision_max

    def due_ms(self, url: str) -> int:
        """When to ask a source."""
        return self._sources.due_ms(url, has_room=self._has_room)

    def request(self, url: str) -> Request:
        """What to ask it."""
        known = RootStore(self._reader).last_signature()
        return self._sources.request(url, self.tip.number, known, has_room=self._has_room)

    def take(
        self,
        now_ms: int,
        url: str,
        request: Request,
        answer: Answer,
        blocks: Sequence[SignedBlock],
    ) -> list[Effect]:
        """A source has answered with these authentic blocks. This is a step of the machine."""
        revision = max((revision_of(each.root.rules) for each in blocks), default=0)
        if revision > self.revision:
            self.fail(now_ms, url, upgrade_advice(revision, self.revision))
            return []
        self._sources.answered(now_ms, url, request, answer)
        machine = self._machine
        if not blocks or self.accusation or not machine.role.follows:
            return []
        return machine.request(now_ms, machine.importer.add, machine.head, blocks, answer.head)

    def fail(self, now_ms: int, url: str, words: str) -> None:
        """A source hasn't answered, or has sent rubbish."""
        self._sources.failed(now_ms, url, words)

    def refuted(self, now_ms: int, effect: Refuted) -> Evidence | None:
        """A block was invalid. Returns the evidence, unless the source may be to blame."""
        if effect.is_provable:
            return invalid_block(self._genesis, effect.blocks, effect.words)
        for source in self._sources.statuses():
            if source.is_current:
                number = effect.blocks[0].root.number
                self.fail(now_ms, source.url, f"its block {number} is invalid: {effect.words}")
        return None

    def look(self, now_ms: int, clock_ms: int) -> None:
        """Call this a few times a second. `clock_ms`: the wall clock."""
        head, is_idle = self._machine.head, not self._machine.importer.batches
        self._sources.look(
            now_ms, head.number, clock_ms - head.header.timestamp * 1_000, is_idle=is_idle
        )

    def status(self, now_ms: int) -> NetworkStatus:
        """What gateways show."""
        role, head, sources = self._machine.role, self._machine.head, self._sources
        if not role.follows:
            has_producer = rules_after(self._genesis, head).producer is not None
            signed = SignedChain(self._genesis, self._reader, role)
            return NetworkStatus(
                candidate=role.candidate,
                trouble=signed.obstacle(head, is_next=True) if has_producer else "",
            )
        is_syncing = sources.is_syncing(now_ms, head.number)
        return NetworkStatus(
            True,
            role.candidate,
            sources.statuses(),
            sources.starting,
            sources.highest,
            is_syncing,
            self.accusation or self._trouble(),
            bool(self.accusation),
        )

    def _trouble(self) -> str:
        machine, statuses = self._machine, self._sources.statuses()
        if machine.importer.failure:
            return machine.importer.failure
        if machine.importer.early is not None:
            return FOLLOWER_WAITS
        is_producer = rules_after(self._genesis, machine.head).producer in machine.role.keys
        is_at_the_end = not machine.importer.batches and all(
            each.head <= machine.head.number for each in statuses
        )
        if is_producer and is_at_the_end and all(each.hops != 0 for each in statuses):
            return f"this cluster follows, but is the producer; if no later block exists anywhere, run {RESUME}"
        if not statuses:
            return "this cluster follows, but has no source; start it with --follow URL"
        if all(each.trouble for each in statuses):
            return f"no source is usable: {'; '.join(dict.fromkeys(each.trouble for each in statuses))}"
        if not nearest(statuses):
            return "no source has a way to the producer, so there may be newer blocks"
        return ""

    @property
    def _has_room(self) -> bool:
        return self._machine.importer.batches < QUEUED_BATCHES_MAX
