"""A call runs on the shard of its target, and finds what it needs in all others."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

import pytest

from cluster.gateway import pending
from cluster.gateway.calls import CallDispatcher
from cluster.gateway.cluster_node import ClusterNode
from cluster.slave.calls import Calls
from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.jsonrpc.call_errors import (
    CallFailed,
    ContractElsewhere,
    ExecutionReverted,
    SimulationRefused,
)
from quarkparsec.jsonrpc.node import Simulation, SimulationBlock, SimulationCall
from quarkparsec.limits import OPEN_CALLS_MAX
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.types import Epoch, Gas, Recipient, ShardKey, Wei, home_key
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.overrides import NO_OVERRIDES, AccountOverride, BlockOverrides, Overrides
from tests.cluster.moving_cluster import until
from tests.cluster.one_loop import (
    ALICE,
    CAROL,
    PLACED,
    PLACED_KEY,
    admit,
    contract,
    make_identity,
    running,
    transfer,
)
from tests.cluster.steady_loop import run_steadily
from tests.patience import PATIENCE_S
from tests.runners.assembler import assemble, returning
from tests.simulation.contracts import labelled
from tests.system.attacks.forging import GWEI, typed

pytestmark = pytest.mark.slow


GENESIS, ETHER = Epoch(0), 10**18
ALICE_AT, CAROL_AT = recipient_of(ALICE), recipient_of(CAROL)
"""On shards 2 and 0."""
RICH = Wei(10_000 * ETHER)
CALLER, NOBODY = Recipient(b"\x88" * 20), Recipient(b"\x55" * 20)
THERE = hex(int.from_bytes(PLACED, "big"))
NEAR_KEY, FAR_KEY = ShardKey(PLACED_KEY ^ 4), ShardKey(PLACED_KEY ^ 1)
"""Other shard keys: one on the same shard of four, and one on another shard."""

ASKS_FOR_MONEY = assemble(f"SELFBALANCE CALLVALUE CALLER BALANCE {returning(3)}")


def request(sender: Recipient, to: Recipient | None = PLACED, **fields: Any) -> CallMessage:
    plain = CallMessage(sender, to, Gas(1_000_000))
    return plain._replace(**fields)


def play[Response](
    folder: Path,
    alloc: Mapping[Recipient, dict[str, str]],
    scene: Callable[[CallDispatcher], Awaitable[Response]],
    **chain: str,
) -> Response:
    """Run a scene with the gateway of a new cluster."""

    async def on_stage() -> Response:
        async with running(make_identity(folder, alloc, **chain)) as (router, _):
            return await scene(CallDispatcher(router))

    return run_steadily(on_stage())


def words(output: bytes) -> list[int]:
    return [int.from_bytes(output[at : at + 32], "big") for at in range(0, len(output), 32)]


def test_a_sender_spends_its_balance_wherever_it_lives(tmp_path: Path) -> None:
    """Alice's home is the contract's shard, and Carol's isn't."""

    async def scene(calls: CallDispatcher) -> None:
        for sender in (ALICE_AT, CAROL_AT):
            output = await calls.call(request(sender, value=Wei(5)), GENESIS)
            assert words(output) == [RICH - 5, 5, 5]
            with pytest.raises(Rejected, match="insufficient funds"):
                await calls.call(request(sender, value=Wei(RICH + 1)), GENESIS)
        assert words(await calls.call(request(NOBODY), GENESIS)) == [0, 0, 0]
        with pytest.raises(Rejected, match="insufficient funds"):
            await calls.call(request(NOBODY, value=Wei(1)), GENESIS)

    play(tmp_path, {PLACED: contract(ASKS_FOR_MONEY)}, scene)


def test_a_sender_spends_the_balance_under_the_key_that_it_names(tmp_path: Path) -> None:
    user = Recipient(b"\x77" * 20)

    async def scene(calls: CallDispatcher) -> None:
        for key in (FAR_KEY, PLACED_KEY):
            named = request(user, value=Wei(5), key=key)
            if key == FAR_KEY:
                assert words(await calls.call(named, GENESIS)) == [2, 5, 5]
            else:
                with pytest.raises(Rejected, match=f"under key {key:#010x}"):
                    await calls.call(named, GENESIS)

    away = {"balance": "0x7", "shard_key": hex(FAR_KEY)}
    play(tmp_path, {PLACED: contract(ASKS_FOR_MONEY), user: away}, scene)


def test_an_estimate_crosses_shards(tmp_path: Path) -> None:
    async def scene(calls: CallDispatcher) -> None:
        fees: dict[str, Any] = {"max_fee_per_gas": Wei(2 * GWEI), "value": Wei(ETHER)}
        for sender, to in ((ALICE_AT, CAROL_AT), (CAROL_AT, ALICE_AT)):
            assert await calls.estimate_gas(request(sender, to, **fees), GENESIS) == 21_000
        near, far = [
            await calls.estimate_gas(request(sender, **fees), GENESIS)
            for sender in (ALICE_AT, CAROL_AT)
        ]
        assert near == far > 21_000
        too_much = fees | {"value": Wei(RICH + 1)}
        with pytest.raises(Rejected, match="insufficient funds"):
            await calls.estimate_gas(request(CAROL_AT, **too_much), GENESIS)

    play(tmp_path, {PLACED: contract(ASKS_FOR_MONEY)}, scene)


def test_a_call_assumes_what_it_is_told_on_any_shard(tmp_path: Path) -> None:
    rich = Overrides((AccountOverride(NOBODY, balance=to_amount(7)),))

    async def scene(calls: CallDispatcher) -> None:
        paying = request(NOBODY, value=Wei(5), overrides=rich)
        assert words(await calls.call(paying, GENESIS)) == [2, 5, 5]
        assert await calls.estimate_gas(paying, GENESIS) > 21_000

    play(tmp_path, {PLACED: contract(ASKS_FOR_MONEY)}, scene)


def test_access_lists_and_simulations_run_in_sandboxes(tmp_path: Path) -> None:
    def simulation(*calls: CallMessage) -> Simulation:
        planned = tuple(SimulationCall(call, None, None) for call in calls)
        return Simulation((SimulationBlock(NO_OVERRIDES, planned),), False, False, "")

    async def scene(calls: CallDispatcher) -> None:
        found = await calls.list_accesses(request(NOBODY, CALLER), GENESIS)
        assert found.access_list == ((PLACED, ()),)
        paid = request(ALICE_AT, NOBODY, value=Wei(5))
        passed_on = request(NOBODY, value=Wei(5))
        (block,) = await calls.simulate(simulation(paid, passed_on), GENESIS)
        assert words(block.calls[1].output) == [0, 5, 5]
        with pytest.raises(SimulationRefused, match="insufficient funds") as refusal:
            await calls.simulate(simulation(passed_on), GENESIS)
        assert refusal.value.code == -38014

    calling = assemble(f"32 0 0 0 0 {THERE} 100000 CALL STOP")
    play(tmp_path, {PLACED: contract(ASKS_FOR_MONEY), CALLER: contract(calling)}, scene)


@pytest.mark.parametrize("genesis_time", ["0x6955b900", "0xffffffff"])
def test_an_estimate_has_the_timestamp_of_a_later_block(tmp_path: Path, genesis_time: str) -> None:
    """The contract has already stored this timestamp, and only pays for storing a new one."""

    async def scene(calls: CallDispatcher) -> int:
        return await calls.estimate_gas(request(CAROL_AT), GENESIS)

    notes_seconds = contract(assemble("TIMESTAMP 0 SSTORE"))
    placed: Any = {**notes_seconds, "storage": {"0x0": genesis_time}}
    notes_another_second_gas = 2_100 + 2_900
    estimate = play(tmp_path, {PLACED: placed}, scene, timestamp=genesis_time)
    assert estimate > 21_000 + notes_another_second_gas


def test_a_creation_has_the_senders_nonce_and_sees_contracts_of_other_shards(
    tmp_path: Path,
) -> None:
    says_where = assemble(f"{THERE} EXTCODESIZE ADDRESS {returning(2)}")

    async def scene(calls: CallDispatcher) -> list[list[int]]:
        creations = [
            request(CAROL_AT, None, data=says_where, access_list=accessed)
            for accessed in (((CAROL_AT, ()),), ((PLACED, ()),))
        ]
        assert await calls.estimate_gas(creations[1], GENESIS) > 53_000
        return [words(await calls.call(one, GENESIS)) for one in creations]

    code = b"\x00" * 9
    veteran = {"balance": hex(RICH), "nonce": "0x7"}
    created = int.from_bytes(create_address(CAROL_AT, 7), "big")
    alloc = {PLACED: contract(code), CAROL_AT: veteran}
    assert play(tmp_path, alloc, scene) == [[created, len(code)]] * 2


def test_a_contract_created_away_from_home_gets_the_balance_of_its_home_account(
    tmp_path: Path,
) -> None:
    shows_money = assemble(f"SELFBALANCE {returning(1)}")
    nonce = next(
        nonce for nonce in range(20) if create_address(CAROL_AT, nonce)[-1] & 3 != PLACED_KEY & 3
    )
    created = create_address(CAROL_AT, nonce)

    async def scene(calls: CallDispatcher) -> int:
        creation = request(CAROL_AT, None, data=shows_money, access_list=((PLACED, ()),))
        assert await calls.estimate_gas(creation, GENESIS) > 53_000
        return int.from_bytes(await calls.call(creation, GENESIS), "big")

    carol = {"balance": hex(RICH), "nonce": hex(nonce)}
    alloc = {PLACED: contract(b"\x00"), CAROL_AT: carol}
    assert play(tmp_path / "nothing", alloc, scene) == 0
    assert play(tmp_path / "money", {**alloc, created: {"balance": "0x2a"}}, scene) == 42
    with pytest.raises(CallFailed, match="contract address collision"):
        play(tmp_path / "taken", {**alloc, created: contract(b"\x00", home_key(created))}, scene)


@pytest.mark.parametrize("key", [NEAR_KEY, FAR_KEY])
@pytest.mark.parametrize(
    "look",
    [f"0 0 0 0 0 {THERE} GAS CALL POP", f"{THERE} EXTCODESIZE POP"],
    ids=["calls", "asks for code"],
)
def test_a_revert_names_the_contract_that_the_contract_rule_has_hidden(
    tmp_path: Path, key: ShardKey, look: str
) -> None:
    caller = contract(assemble(f"0x55 EXTCODESIZE POP {look} 0 0 REVERT"), key)
    alloc = {PLACED: contract(b"\x00"), CALLER: caller}

    async def scene(calls: CallDispatcher) -> ContractElsewhere | None:
        with pytest.raises(ExecutionReverted) as estimated:
            await calls.estimate_gas(request(ALICE_AT, CALLER), GENESIS)
        with pytest.raises(ExecutionReverted) as called:
            await calls.call(request(ALICE_AT, CALLER), GENESIS)
        assert called.value.elsewhere == estimated.value.elsewhere
        assert called.value.data == b""
        return called.value.elsewhere

    hidden = ContractElsewhere(PLACED, PLACED_KEY, key)
    assert play(tmp_path / "same", alloc, scene, contract_calls="same_key") == hidden
    assert play(tmp_path / "any", alloc, scene) is None


@pytest.mark.parametrize("test", ["LT", "LT ISZERO"], ids=["timelock", "deadline"])
def test_an_estimate_holds_in_this_second_and_the_next(tmp_path: Path, monkeypatch, test) -> None:
    """The contract reverts before the time in its argument, or from then on."""
    code = labelled(f"0 CALLDATALOAD TIMESTAMP {test} @no JUMPI STOP :no 0 0 REVERT")
    monkeypatch.setattr(pending, "clock_s", lambda _: 0)  # the latest block is of this second

    async def scene() -> None:
        identity = make_identity(
            tmp_path, {PLACED: contract(code)}, heartbeat_ms=0, confirmations=0
        )
        async with running(identity) as (router, admission):
            await admit(admission, transfer(ALICE, CAROL))
            await until(lambda: router.root.head().number > 0)
            calls, head = CallDispatcher(router), router.root.head()

            def estimate(after_s: int, **fields: Any) -> Awaitable[Gas]:
                data = (head.header.timestamp + after_s).to_bytes(32, "big")
                return calls.estimate_gas(request(ALICE_AT, data=data, **fields), head.number)

            with pytest.raises(ExecutionReverted):
                await estimate(1)
            assert await estimate(0 if test == "LT" else 2)
            chosen = BlockOverrides(timestamp=head.header.timestamp + (test == "LT"))
            assert await estimate(1, overrides=Overrides(block=chosen))

    run_steadily(scene())


@pytest.mark.parametrize("is_other_away", [False, True])
def test_the_shards_take_heavy_calls_in_turn_while_that_of_their_contract_is_busy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_other_away: bool
) -> None:
    handle, shards = Calls.handle, []

    async def note(calls: Calls, shard: Any, query: Any) -> Any:
        shards.append(query.shard_id)
        if is_other_away and query.shard_id != 2:
            raise Unavailable("too many calls are waiting")
        return await handle(calls, shard, query)

    async def scene(calls: CallDispatcher) -> None:
        sent = [request(ALICE_AT, value=Wei(each)) for each in range(OPEN_CALLS_MAX + 4)]
        await calls.call(sent[0], GENESIS)  # now the gateway knows where the contract is
        shards.clear()
        outputs = await asyncio.gather(*[calls.call(each, GENESIS) for each in sent])
        assert [words(each) for each in outputs] == [
            [RICH - each.value, each.value, each.value] for each in sent
        ]
        # The contract's own shard has a turn, too, and takes what the others refuse.
        own = OPEN_CALLS_MAX + 1 + 3 * is_other_away
        assert Counter(shards) == {0: 1, 1: 1, 2: own, 3: 1}
        await calls.call(sent[0], GENESIS)
        assert shards[-1] == 2

    monkeypatch.setattr(Calls, "handle", note)
    play(tmp_path, {PLACED: contract(ASKS_FOR_MONEY)}, scene)


def test_a_sandbox_follows_the_blocks_of_its_own_shard_and_of_another(tmp_path: Path) -> None:
    """The contract counts its runs. Carol, who pays for them, lives in another shard."""
    code = assemble(f"CALLER BALANCE 0 SLOAD DUP1 1 ADD 0 SSTORE {returning(2)}")

    async def scene() -> None:
        identity = make_identity(
            tmp_path, {PLACED: contract(code)}, heartbeat_ms=0, confirmations=0
        )
        async with running(identity) as (router, admission):
            calls, node = CallDispatcher(router), ClusterNode(identity, router, admission, "0")
            states, listed = {}, request(CAROL_AT, access_list=((NOBODY, ()),))
            for nonce in range(4):
                epoch = router.root.head().number
                states[epoch] = [nonce, (await node.account(CAROL_AT, epoch)).balance]
                for each in reversed(states):
                    assert words(await calls.call(listed, each)) == states[each]
                sent = await admit(admission, typed(key=CAROL, nonce=nonce, to=PLACED, gas=99_000))
                assert await node.committed(sent.transaction_hash, "", int(1_000 * PATIENCE_S))

    run_steadily(scene())
