"""Reads the latest state for the shortcuts of JSON-RPC (quarkparsec/jsonrpc/shortcuts.py).

What the gateway hasn't heard since the latest block travels to the shards in bundles. Nearly all accounts live at
home, so that is asked first. The master's directory is only needed for contracts. Calls of different clients never
share a bundle, because clients take turns in the sandboxes.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final, TypeVar

from cluster.gateway.bundles import Bundles
from cluster.gateway.remote_calls import surroundings_of
from cluster.gateway.router import Router
from cluster.limits import KNOWN_ANSWERS_MAX
from quarkparsec.cache import Cache
from quarkparsec.chain.block import RootBlock
from quarkparsec.questions.accounts import Purse, ReadPurses, ReadPursesAtHome
from quarkparsec.questions.question import ShardQuestion
from quarkparsec.questions.table import encode_question, read_answer
from quarkparsec.types import Recipient, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.queries import Answer, Ask, Outputs, QuickCalls, SimpleCall
from quarkparsec.wire.root_queries import Location

Asked = TypeVar("Asked")
Known = TypeVar("Known")

CallRoute = tuple[ShardId, str]
"""A shard and a client."""
KeyedCall = tuple[SimpleCall, ShardKey]
"""A call and the key of its frames."""


class _Away:
    """What its home says of a contract that lives elsewhere."""


class QuickReads:
    """A `QuickReader` for one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router
        self._state: _StateAfter | None = None

    async def purses(self, recipients: Sequence[Recipient]) -> Mapping[Recipient, Purse]:
        return await self._latest().purses(recipients)

    async def outputs(
        self, client: str, calls: Sequence[SimpleCall]
    ) -> Mapping[SimpleCall, bytes]:
        return await self._latest().outputs(client, calls)

    def _latest(self) -> _StateAfter:
        """The state after the latest block. Raises Unavailable if nobody can be sure which one that is."""
        self._router.root.check_led()
        head = self._router.root.head()
        if self._state is None or self._state.block is not head:
            self._state = _StateAfter(self._router, head, self._state)
        return self._state


class _StateAfter:
    """What is known, and what is being asked, of the state after one block."""

    def __init__(self, router: Router, block: RootBlock, before: _StateAfter | None) -> None:
        """Purses stay known if the state is the same as `before`. Outputs don't: a call can read its block."""
        self.block: Final[RootBlock] = block
        self._router: Final = router
        self._purses: Cache[Recipient, Purse] = Cache(KNOWN_ANSWERS_MAX)
        if before is not None and _have_same_state(before.block, block):
            self._purses = before._purses
        self._outputs: Final[Cache[SimpleCall, bytes]] = Cache(KNOWN_ANSWERS_MAX)
        self._locating: Final[Bundles[None, Recipient, Location]] = Bundles(
            partial(_ask_directory, router)
        )
        self._reading: Final[Bundles[ShardId, Recipient, Purse]] = Bundles(
            partial(_ask_shard, router, block)
        )
        self._visiting: Final[Bundles[ShardId, Recipient, Purse | _Away]] = Bundles(
            partial(_ask_home, router, block)
        )
        self._calling: Final[Bundles[CallRoute, KeyedCall, bytes]] = Bundles(
            partial(_ask_sandbox, router, block)
        )

    async def purses(self, recipients: Sequence[Recipient]) -> Mapping[Recipient, Purse]:
        found, missing = _look_up(self._purses, recipients)
        if missing:
            count, away = self.block.shard_count, []
            homes = [(shard_of(home_key(each), count), each) for each in missing]
            for recipient, purse in (await self._visiting.ask(homes)).items():
                if isinstance(purse, _Away):
                    away.append(recipient)
                else:
                    self._purses.put(recipient, purse)
                    found[recipient] = purse
            if away:
                found |= await self._purses_away(away)
        return found

    async def outputs(
        self, client: str, calls: Sequence[SimpleCall]
    ) -> Mapping[SimpleCall, bytes]:
        found, missing = _look_up(self._outputs, calls)
        if missing:
            located, placement = (
                await self._locate([each.to for each in missing]),
                self._router.placement,
            )
            keys = {
                call: placement.key_of_call(call.to, None, call.sender, (), located)
                for call in missing
                if call.to in located
            }
            routed = [((self._shard_of(key), client), (call, key)) for call, key in keys.items()]
            for (call, _), output in (await self._calling.ask(routed)).items():
                self._outputs.put(call, output)
                found[call] = output
        return found

    async def _purses_away(self, contracts: Sequence[Recipient]) -> dict[Recipient, Purse]:
        located = (await self._locate(contracts)).items()
        routed = [(self._shard_of(location.shard_key), each) for each, location in located]
        found = await self._reading.ask(routed)
        for recipient, purse in found.items():
            self._purses.put(recipient, purse)
        return found

    async def _locate(self, recipients: Sequence[Recipient]) -> dict[Recipient, Location]:
        known = self._router.placement.known(recipients)
        unknown = [(None, each) for each in recipients if each not in known]
        return known | await self._locating.ask(unknown) if unknown else known

    def _shard_of(self, key: ShardKey) -> ShardId:
        return shard_of(key, self.block.shard_count)


def _have_same_state(one: RootBlock, other: RootBlock) -> bool:
    """Whether all shards have the same state roots. Decoding takes time, so the first difference ends it."""
    return len(one.summaries) == len(other.summaries) and all(
        ours.header == theirs.header
        or ours.shard_header().state_root == theirs.shard_header().state_root
        for ours, theirs in zip(one.summaries, other.summaries, strict=True)
    )


def _look_up(
    cache: Cache[Asked, Known], questions: Sequence[Asked]
) -> tuple[dict[Asked, Known], list[Asked]]:
    """The known answers, and the other questions."""
    found, missing = {}, []
    for each in questions:
        known = cache.get(each)
        if known is None:
            missing.append(each)
        else:
            found[each] = known
    return found, missing


async def _ask_directory(router: Router, _: None, recipients: list[Recipient]) -> list[Location]:
    located = await router.locate(recipients)
    return [located[each] for each in recipients]


async def _ask_shard(
    router: Router, block: RootBlock, shard_id: ShardId, recipients: list[Recipient]
) -> list[Purse]:
    return await _ask(router, block, ReadPurses(shard_id, block.number, recipients))


async def _ask_home(
    router: Router, block: RootBlock, shard_id: ShardId, recipients: list[Recipient]
) -> list[Purse | _Away]:
    purses = await _ask(router, block, ReadPursesAtHome(shard_id, block.number, recipients))
    return [purse or _Away() for purse in purses]


async def _ask(router: Router, block: RootBlock, question: ShardQuestion[Any, Known]) -> Known:
    shard_id = question.shard_id
    asked = Ask(shard_id, block.shard_count, encode_question(question))
    return read_answer(question, (await router.slaves.ask_replica(shard_id, asked, Answer)).value)


async def _ask_sandbox(
    router: Router,
    block: RootBlock,
    route: CallRoute,
    calls: list[KeyedCall],
) -> list[bytes | None]:
    shard_id, client = route
    query = QuickCalls(shard_id, block.shard_count, calls, surroundings_of(block), client)
    return (await router.slaves.ask_replica(shard_id, query, Outputs)).outputs
