"""A router finds the shard of an account or a transaction. Without a connection, it raises Unavailable."""

import asyncio
from pathlib import Path
from typing import NamedTuple
from unittest.mock import AsyncMock

import pytest

from cluster.gateway import router as router_module
from cluster.gateway.router import Arrangement, Router
from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Elsewhere, InvalidInput, Unavailable
from quarkparsec.jsonrpc.gateway.search import likely_slaves
from quarkparsec.limits import DEPENDENCIES_MAX
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.lua import deployable
from quarkparsec.shard.queries.accounts import ReadAccount
from quarkparsec.shard.queries.table import encode_query, read_response
from quarkparsec.state.account import DELEGATION_PREFIX
from quarkparsec.types import Epoch, Gas, Recipient, ShardId, ShardKey, home_key
from quarkparsec.wire.queries import Admitted, Nothing, QueryRequest, Response
from quarkparsec.wire.root_queries import Location
from quarkparsec.wire.session import Role
from tests.cluster.one_loop import (
    ALICE,
    BOB,
    CAROL,
    PLACED,
    PLACED_KEY,
    admit,
    contract,
    creation,
    make_identity,
    running,
    transfer,
)
from tests.cluster.steady_loop import run_steadily
from tests.system.attacks.forging import typed

pytestmark = pytest.mark.slow

IDENTITY_PRECOMPILE = Recipient(bytes(19) + b"\x04")
NOBODY = Recipient(b"\x77" * 20)
PLACEMENT = {PLACED: contract(b"\x00")}


class Target(NamedTuple):
    """The target key of a submission, and whether it may run code."""

    to_key: int
    runs_code: bool


async def targets(router: Router, *raws: bytes) -> list[Target]:
    submissions = await router.submissions(list(map(decode_transaction, raws)), 4)
    return [Target(each.frame_key, each.runs_code) for each in submissions]


def likely(router: Router, raw: bytes) -> list[str]:
    return likely_slaves(router.placement.keys_of(keccak(raw)), router.slaves.topology)


def test_accounts_live_at_home(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (router, _):
            for recipient in (recipient_of(ALICE), NOBODY, IDENTITY_PRECOMPILE):
                assert await router.key_of(recipient) == home_key(recipient)
            known = await router.locate([NOBODY, recipient_of(BOB)])
            for one in (NOBODY, recipient_of(BOB)):
                assert known[one] == Location(home_key(one), is_contract=False)

    run_steadily(scene())


def test_a_transaction_goes_to_its_senders_shard_with_the_key_of_its_target(
    tmp_path: Path,
) -> None:
    async def scene() -> None:
        async with running(make_identity(tmp_path, PLACEMENT)) as (router, _):
            far, call = transfer(ALICE, CAROL), typed(key=CAROL, to=bytes(PLACED))
            precompiled = typed(key=CAROL, to=bytes(IDENTITY_PRECOMPILE))
            carol_key = home_key(recipient_of(CAROL))
            assert await targets(router, far, call, precompiled) == [
                Target(carol_key, runs_code=False),
                Target(PLACED_KEY, runs_code=True),
                Target(carol_key, runs_code=True),
            ]
            sent = await router.submissions([decode_transaction(raw) for raw in (far, call)], 4)
            assert [each.shard_id for each in sent] == [2, 0]

    run_steadily(scene())


@pytest.mark.parametrize("contract_key", ["home", "common"])
def test_a_creation_gets_the_key_of_the_first_contract_in_its_access_list(
    tmp_path: Path, contract_key: str
) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path, PLACEMENT, contract_key=contract_key)
        async with running(identity) as (router, _):
            ordinary = home_key(recipient_of(ALICE)) if contract_key == "home" else ShardKey(0)
            found = await targets(
                router,
                creation(ALICE, IDENTITY_PRECOMPILE, recipient_of(CAROL), PLACED),
                creation(ALICE, IDENTITY_PRECOMPILE, recipient_of(CAROL)),
                creation(ALICE),
            )
            assert found == [Target(PLACED_KEY, True), *[Target(ordinary, True)] * 2]
            too_many = [NOBODY] * DEPENDENCIES_MAX
            assert await targets(router, creation(ALICE, *too_many, PLACED)) == found[1:2]
            assert await targets(router, creation(ALICE, *too_many[1:], PLACED)) == found[:1]

    run_steadily(scene())


@pytest.mark.parametrize("contract_key", ["home", "common"])
def test_a_call_of_a_contract_that_runs_everywhere_gets_its_key_like_a_creation(
    tmp_path: Path, contract_key: str
) -> None:
    def call(*names: Recipient) -> bytes:
        accessed = [[bytes(name), []] for name in names]
        return typed(key=ALICE, to=bytes(IDENTITY_PRECOMPILE), access_list=accessed)

    async def scene() -> None:
        identity = make_identity(tmp_path, PLACEMENT, contract_key=contract_key)
        async with running(identity) as (router, _):
            home = home_key(recipient_of(ALICE))
            ordinary = home if contract_key == "home" else ShardKey(0)
            found = await targets(router, call(recipient_of(CAROL), PLACED), call())
            assert found == [Target(PLACED_KEY, True), Target(ordinary, True)]
            for names, target in (((PLACED, ()),), found[0]), ((), found[1]):
                sender = recipient_of(ALICE)
                wanted = CallMessage(sender, IDENTITY_PRECOMPILE, Gas(0), access_list=names)
                (key,) = await router.keys_of_calls([wanted])
                assert key == target.to_key

    run_steadily(scene())


OTHER, OTHER_KEY = Recipient(b"\x66" * 20), ShardKey(7)
IN_LUA, DELEGATING = Recipient(b"\x44" * 20), Recipient(b"\x33" * 20)
PERMIT2 = Recipient(bytes.fromhex("000000000022d473030f116ddee9f6b43ac78ba3"))
MENTIONABLE = {
    **PLACEMENT,
    OTHER: contract(b"\x00", OTHER_KEY),
    IN_LUA: contract(b"\xef\x4c\x55\x41"),
    DELEGATING: {"nonce": "0x1", "code": "0x" + (DELEGATION_PREFIX + PLACED).hex()},
}
ALICE_AT = recipient_of(ALICE)


def with_arguments(*arguments: Recipient, code: bytes = b"\x00") -> bytes:
    return code + b"".join(each.rjust(32, b"\0") for each in arguments)


async def key_of_creation(router: Router, data: bytes, *names: Recipient) -> int:
    """The key of Alice's creation, on which a call and a transaction must agree."""
    listed = tuple((name, ()) for name in names)
    wanted = CallMessage(ALICE_AT, None, Gas(0), data=data, access_list=listed)
    (key,) = await router.keys_of_calls([wanted])
    assert await targets(router, creation(ALICE, *names, data=data)) == [Target(key, True)]
    return key


def test_a_creation_follows_the_first_anchor_that_it_mentions(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(make_identity(tmp_path, MENTIONABLE)) as (router, _):
            home, pushing = home_key(ALICE_AT), b"\x73" + PLACED
            no_anchors = IDENTITY_PRECOMPILE, PERMIT2, IN_LUA, DELEGATING, NOBODY, ALICE_AT
            for data, names, key in (
                (pushing, (), PLACED_KEY),
                (with_arguments(OTHER, PLACED), (), OTHER_KEY),
                (with_arguments(OTHER, code=pushing), (), OTHER_KEY),
                (with_arguments(*no_anchors), (), home),
                (with_arguments(*no_anchors, OTHER), (), OTHER_KEY),
                (pushing, (NOBODY,), PLACED_KEY),
                (pushing, (OTHER, ALICE_AT), OTHER_KEY),
                (pushing, (ALICE_AT, OTHER), home),
            ):
                assert await key_of_creation(router, data, *names) == key, (data, names)

    run_steadily(scene())


@pytest.mark.parametrize(
    ("chain", "key"),
    [({"contract_calls": "same_key"}, home_key(ALICE_AT)), ({"contract_key": "common"}, 0)],
)
def test_on_other_chains_neither_mentions_nor_the_listed_sender_count(
    tmp_path: Path, chain: dict[str, str], key: int
) -> None:
    async def scene() -> None:
        async with running(make_identity(tmp_path, PLACEMENT, **chain)) as (router, _):
            assert await key_of_creation(router, with_arguments(PLACED)) == key
            assert await key_of_creation(router, b"\x00", ALICE_AT) == key
            assert await key_of_creation(router, b"\x00", ALICE_AT, PLACED) == PLACED_KEY

    run_steadily(scene())


@pytest.mark.parametrize(("code", "leader"), [(b"\x00", BOB), (deployable(b""), ALICE)])
def test_a_pending_contract_is_followed_unless_it_is_in_lua(
    tmp_path: Path, code: bytes, leader: bytes
) -> None:
    made, key = creation(BOB, data=code), home_key(recipient_of(leader))
    data = with_arguments(create_address(recipient_of(BOB), 0))

    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (router, _):
            first, second = await targets(router, made, creation(ALICE, data=data))
            assert second.to_key == key
            router.placement.remember([(decode_transaction(made), ShardKey(first.to_key))])
            assert await key_of_creation(router, data) == key

    run_steadily(scene())


@pytest.mark.parametrize("hangs", [False, True])
def test_a_contract_is_passed_over_until_its_shard_has_answered_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hangs: bool
) -> None:
    async def down(*_: object) -> None:
        if hangs:
            await asyncio.Event().wait()
        raise Unavailable("down")

    async def key_while_down(router: Router) -> int:
        with monkeypatch.context() as patch:
            patch.setattr(router.slaves, "request_replica", down)
            patch.setattr(router_module, "MENTIONED_CODE_TIMEOUT_MS", 10)
            return await key_of_creation(router, with_arguments(PLACED))

    async def scene() -> None:
        async with running(make_identity(tmp_path, PLACEMENT)) as (router, _):
            assert await key_while_down(router) == home_key(ALICE_AT)
            assert await key_of_creation(router, with_arguments(PLACED)) == PLACED_KEY
            assert await key_while_down(router) == PLACED_KEY

    run_steadily(scene())


def test_an_admitted_creation_can_be_called_before_it_is_in_a_block(
    tmp_path: Path,
) -> None:
    created = create_address(recipient_of(ALICE), 0)
    call, dependent = typed(key=BOB, to=bytes(created)), creation(CAROL, created)
    there = Target(PLACED_KEY, runs_code=True)

    async def scene() -> None:
        async with running(make_identity(tmp_path, PLACEMENT)) as (router, _):
            assert await targets(router, call) == [Target(home_key(created), runs_code=False)]
            made = creation(ALICE, PLACED)
            assert await targets(router, made, call, dependent) == [there] * 3
            router.placement.remember([(decode_transaction(made), PLACED_KEY)])
            assert await targets(router, call, dependent) == [there] * 2
            assert likely(router, made) == ["slave-0"]
            router.placement.remember([(decode_transaction(dependent), PLACED_KEY)])
            assert likely(router, dependent) == ["slave-0"]
            far = transfer(ALICE, BOB)
            router.placement.remember([(decode_transaction(far), ShardKey(1))])
            assert likely(router, far) == ["slave-0", "slave-1"]

    run_steadily(scene())


def test_a_contract_is_found_under_any_key_and_a_user_only_under_the_named_one(
    tmp_path: Path,
) -> None:
    """The directory knows the home of a user that delegates, but such a user still has an account for each key."""
    delegating = {"nonce": "0x1", "code": "0x" + (DELEGATION_PREFIX + PLACED).hex()}
    alloc = {**PLACEMENT, NOBODY: delegating}

    async def scene() -> None:
        async with running(make_identity(tmp_path, alloc)) as (router, _):

            async def nonce(recipient: Recipient, key: int | None) -> int | None:
                named = None if key is None else ShardKey(key)
                query = ReadAccount(recipient, Epoch(0), key=named)
                account = read_response(query, await router.request(query))
                return None if account is None else account.nonce

            for key in (None, *range(4)):
                assert await nonce(PLACED, key) == 1
            assert await nonce(NOBODY, None) == 1
            assert await nonce(NOBODY, home_key(NOBODY) + 1) is None

    run_steadily(scene())


def test_a_slave_only_answers_valid_queries_about_its_shards(tmp_path: Path) -> None:
    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (router, _):
            slaves = router.slaves
            holder = slaves.holder(ShardId(2))
            query = ReadAccount(recipient_of(ALICE), Epoch(0))
            asked = QueryRequest(2, 4, encode_query(query))
            answer = await slaves.request(holder, asked, Response)
            assert read_response(query, answer.value)
            with pytest.raises(InvalidInput, match="answered with Response"):
                await slaves.request(holder, asked, Admitted)
            nobody = ReadAccount(NOBODY, Epoch(0))
            assert read_response(nobody, await router.request(nobody)) is None
            with pytest.raises(Elsewhere, match="doesn't lead shard 1"):
                await slaves.request(holder, QueryRequest(1, 4, asked.query), Response)
            with pytest.raises(InvalidInput, match="doesn't answer Nothing"):
                await slaves.request(holder, Nothing(), Response)
            with pytest.raises(InvalidInput, match="malformed query"):
                await slaves.request(holder, QueryRequest(2, 4, b"\xc0"), Response)

    run_steadily(scene())


def test_a_misdirected_query_is_repeated_with_the_new_topology(
    tmp_path: Path,
) -> None:
    attempts: list[Arrangement] = []

    async def scene() -> str:
        async with running(make_identity(tmp_path)) as (router, admission):

            async def attempt() -> str:
                attempts.append(router.arrangement)
                if len(attempts) == 1:
                    asyncio.get_running_loop().call_soon(
                        router.slaves.follow, router.slaves.topology.divided()
                    )
                    # a new block, and with it new information
                    await admit(admission, transfer(ALICE, BOB))
                    raise Elsewhere
                return "found"

            return await router.settled(attempt)

    assert run_steadily(scene()) == "found"
    assert [each.topology for each in attempts] == [1, 2]


def test_a_query_is_repeated_if_the_slave_hears_of_a_change_after_the_gateway(tmp_path):
    attempt = AsyncMock(side_effect=[Elsewhere, Elsewhere, "found"])

    async def scene():
        async with running(make_identity(tmp_path)) as (router, _):
            return await router.settled(attempt)

    assert run_steadily(scene()) == "found"


def test_a_misdirected_query_fails_without_a_new_topology(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(router_module, "CATCH_UP_TIMEOUT_MS", 20)

    async def attempt() -> None:
        raise Elsewhere

    async def scene() -> None:
        async with running(make_identity(tmp_path)) as (router, _):
            with pytest.raises(Unavailable, match="shards are being moved"):
                await router.settled(attempt)

    run_steadily(scene())


def test_a_router_without_connections_is_unavailable(tmp_path: Path) -> None:
    async def scene() -> None:
        identity = make_identity(tmp_path)
        router = Router(identity, identity.credentials(Role.GATEWAY, "gateway"))
        assert not router.slaves.is_connected("slave-0")
        with pytest.raises(Unavailable, match="has not reached the master"):
            router.slaves.holder(ShardId(0))
        with pytest.raises(Unavailable, match="no slave slave-0"):
            await router.slaves.request("slave-0", Nothing(), Nothing)
        with pytest.raises(Unavailable):
            await router.locate([NOBODY])

    run_steadily(scene())
