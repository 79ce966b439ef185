"""Read cache: the latest state, for the fast paths of JSON-RPC (quarkparsec/jsonrpc/fast_path.py).

What the gateway hasn't heard since the latest block travels to the shards in batches. Nearly all accounts live at
home, so that is asked first. The master's directory is only needed for contracts. Calls of different clients never
share a batch, because clients take turns in the sandboxes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final, TypeVar

from cluster.gateway.coalescing import Coalescer
from cluster.gateway.remote_calls import environment_of
from cluster.gateway.router import Router
from cluster.limits import KNOWN_RESPONSES_MAX
from quarkparsec.cache import Cache
from quarkparsec.chain.block import RootBlock
from quarkparsec.queries.accounts import AccountInfo, ReadAccountInfos, ReadAccountInfosAtHome
from quarkparsec.queries.query import ShardQuery
from quarkparsec.queries.table import encode_query, read_response
from quarkparsec.types import Recipient, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.queries import BatchCalls, Outputs, QueryRequest, Response, SimpleCall
from quarkparsec.wire.root_queries import Location

Asked = TypeVar("Asked")
Known = TypeVar("Known")

CallRoute = tuple[ShardId, str]
"""A shard and a client."""
KeyedCall = tuple[SimpleCall, ShardKey]
"""A call and the key of its frames."""


class _Away:
    """What its home says of a contract that lives elsewhere."""


class ReadCache:
    """A `CachedReader` for one gateway."""

    def __init__(self, router: Router) -> None:
        self._router: Final = router
        self._state: _StateAfter | None = None

    async def account_infos(
        self, recipients: Sequence[Recipient]
    ) -> Mapping[Recipient, AccountInfo]:
        return await self._latest().account_infos(recipients)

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
        """Account infos stay known if the state is the same as `before`. Outputs don't: a call can read its block."""
        self.block: Final[RootBlock] = block
        self._router: Final = router
        self._account_infos: Cache[Recipient, AccountInfo] = Cache(KNOWN_RESPONSES_MAX)
        if before is not None and _have_same_state(before.block, block):
            self._account_infos = before._account_infos
        self._outputs: Final[Cache[SimpleCall, bytes]] = Cache(KNOWN_RESPONSES_MAX)
        self._locating: Final[Coalescer[None, Recipient, Location]] = Coalescer(
            partial(_ask_directory, router)
        )
        self._reading: Final[Coalescer[ShardId, Recipient, AccountInfo]] = Coalescer(
            partial(_ask_shard, router, block)
        )
        self._visiting: Final[Coalescer[ShardId, Recipient, AccountInfo | _Away]] = Coalescer(
            partial(_ask_home, router, block)
        )
        self._calling: Final[Coalescer[CallRoute, KeyedCall, bytes]] = Coalescer(
            partial(_ask_sandbox, router, block)
        )

    async def account_infos(
        self, recipients: Sequence[Recipient]
    ) -> Mapping[Recipient, AccountInfo]:
        found, missing = _look_up(self._account_infos, recipients)
        if missing:
            count, away = self.block.shard_count, []
            homes = [(shard_of(home_key(each), count), each) for each in missing]
            for recipient, account_info in (await self._visiting.request(homes)).items():
                if isinstance(account_info, _Away):
                    away.append(recipient)
                else:
                    self._account_infos.put(recipient, account_info)
                    found[recipient] = account_info
            if away:
                found |= await self._account_infos_away(away)
        return found

    async def outputs(
        self, client: str, calls: Sequence[SimpleCall]
    ) -> Mapping[SimpleCall, bytes]:
        found, missing = _look_up(self._outputs, calls)
        if missing:
            answers = await self._calling.request(await self._routed(client, missing))
            outputs = {call: output for (call, _), output in answers.items()}
            self._outputs.put_all(outputs)
            found |= outputs
        return found

    async def _routed(
        self, client: str, calls: Sequence[SimpleCall]
    ) -> list[tuple[CallRoute, KeyedCall]]:
        """The calls whose contracts were found, each with its route and its key."""
        by_parties = defaultdict[tuple[Recipient, Recipient], list[SimpleCall]](list)
        for call in calls:
            by_parties[call.to, call.sender].append(call)
        located = await self._locate([to for to, _ in by_parties])
        routed = []
        for (to, sender), alike in by_parties.items():
            if to in located:
                key = self._router.placement.key_of_call(to, None, sender, (), located)
                route = self._shard_of(key), client
                routed += [(route, (call, key)) for call in alike]
        return routed

    async def _account_infos_away(
        self, contracts: Sequence[Recipient]
    ) -> dict[Recipient, AccountInfo]:
        located = (await self._locate(contracts)).items()
        routed = [(self._shard_of(location.shard_key), each) for each, location in located]
        found = await self._reading.request(routed)
        self._account_infos.put_all(found)
        return found

    async def _locate(self, recipients: Sequence[Recipient]) -> dict[Recipient, Location]:
        known = self._router.placement.known(recipients)
        unknown = [(None, each) for each in recipients if each not in known]
        return known | await self._locating.request(unknown) if unknown else known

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
    cache: Cache[Asked, Known], queries: Sequence[Asked]
) -> tuple[dict[Asked, Known], list[Asked]]:
    """The known answers, and the other queries."""
    found = cache.get_all(queries)
    return found, [each for each in queries if each not in found]


async def _ask_directory(router: Router, _: None, recipients: list[Recipient]) -> list[Location]:
    located = await router.locate(recipients)
    return [located[each] for each in recipients]


async def _ask_shard(
    router: Router, block: RootBlock, shard_id: ShardId, recipients: list[Recipient]
) -> list[AccountInfo]:
    return await _ask(router, block, ReadAccountInfos(shard_id, block.number, recipients))


async def _ask_home(
    router: Router, block: RootBlock, shard_id: ShardId, recipients: list[Recipient]
) -> list[AccountInfo | _Away]:
    account_infos = await _ask(
        router, block, ReadAccountInfosAtHome(shard_id, block.number, recipients)
    )
    return [account_info or _Away() for account_info in account_infos]


async def _ask(router: Router, block: RootBlock, query: ShardQuery[Any, Known]) -> Known:
    shard_id = query.shard_id
    asked = QueryRequest(shard_id, block.shard_count, encode_query(query))
    return read_response(
        query, (await router.slaves.request_replica(shard_id, asked, Response)).value
    )


async def _ask_sandbox(
    router: Router,
    block: RootBlock,
    route: CallRoute,
    calls: list[KeyedCall],
) -> list[bytes | None]:
    shard_id, client = route
    query = BatchCalls(shard_id, block.shard_count, calls, environment_of(block), client)
    return (await router.slaves.request_replica(shard_id, query, Outputs)).outputs
