"""Simulated calls build on each other, wherever their accounts live, and keep the rules that the client chooses."""

from typing import Any, Final

import msgspec
import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.header import ZERO_HASH, Header
from quarkparsec.chain.log import EMPTY_BLOOM
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.limits import SIMULATED_BYTES_MAX
from quarkparsec.runners.evm.world import MONEY, TRANSFER_TOPIC
from quarkparsec.shard.calls.simulation import GAP_S, planned_blocks
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.types import Epoch, Gas, Recipient, ShardId, Wei, home_key
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides, Overrides
from quarkparsec.wire.queries import BlockEnvironment
from quarkparsec.wire.simulation import (
    BrokenRule,
    PlannedBlock,
    PlannedCall,
    Simulate,
    Simulated,
    SimulatedCall,
)
from tests.runners.assembler import assemble, deploying, returning
from tests.shard.calls.cluster_in_memory import (
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.shard.four_shards import SHARD_COUNT

RICH, POOR, COINBASE = (Recipient(bytes([number]) * 20) for number in (0x41, 0x42, 0x43))
BASE_FEE: Final = 1000
PARENT: Final = Header(
    parent_hash=ZERO_HASH,
    coinbase=COINBASE,
    state_root=EMPTY_TRIE_ROOT,
    transactions_root=EMPTY_TRIE_ROOT,
    receipts_root=EMPTY_TRIE_ROOT,
    logs_bloom=EMPTY_BLOOM,
    number=Epoch(5),
    gas_limit=Gas(1),
    gas_used=Gas(0),
    timestamp=1_000,
    prevrandao=ZERO_HASH,
    base_fee=Wei(BASE_FEE),
    parent_beacon_block_root=ZERO_HASH,
)


@pytest.fixture(scope="module")
def cluster() -> ClusterInMemory:
    genesis = genesis_with({RICH: {"balance": hex(10**18)}}, SHARD_COUNT)
    return ClusterInMemory(genesis, first_stores(genesis))


def planned(
    sender: Recipient,
    to: Recipient | None,
    nonce: int | None = None,
    gas: int | None = None,
    **fields: Any,
) -> PlannedCall:
    return PlannedCall(message(sender, to, home_key(to or sender), **fields), nonce, gas)


def block(
    *calls: PlannedCall, accounts: tuple[AccountOverride, ...] = (), **fields: Any
) -> PlannedBlock:
    return PlannedBlock(Overrides(accounts, BlockOverrides(**fields)), calls)


def simulation(*blocks: PlannedBlock, **options: bool) -> Simulate:
    environment = BlockEnvironment(
        PARENT.number, PARENT.timestamp, to_amount(BASE_FEE), ZERO_HASH, ZERO_HASH
    )
    rest = {"validates": False, "traces_transfers": False} | options
    parent = PARENT.encode()
    return Simulate(0, SHARD_COUNT, blocks, environment, "", parent, to_amount(BASE_FEE), **rest)


def ask(cluster: ClusterInMemory, query: Simulate) -> Simulated:
    """The answer, which is the same in all shards."""
    first, *others = [
        cluster.request(msgspec.structs.replace(query, shard_id=ShardId(shard)))
        for shard in range(SHARD_COUNT)
    ]
    assert others == [first] * len(others)
    assert isinstance(first, Simulated)
    return first


def calls_of(answer: Simulated) -> list[SimulatedCall]:
    assert answer.broken_rule is None
    return [call for block in answer.blocks for call in block.calls]


def code_of(answer: Simulated) -> int:
    assert isinstance(answer.broken_rule, BrokenRule)
    assert answer.blocks == ()
    return answer.broken_rule.code


def test_money_and_contracts_stay_for_later_blocks(cluster: ClusterInMemory) -> None:
    counter = assemble(f"0 SLOAD 1 ADD DUP1 0 SSTORE {returning(1)}")
    contract = create_address(RICH, 1)
    answer = ask(
        cluster,
        simulation(
            block(planned(RICH, POOR, value=b"\x07")),
            block(planned(RICH, None, data=deploying(counter)), planned(POOR, contract)),
            block(planned(POOR, contract, value=b"\x07")),
        ),
    )
    outputs = [call.output for call in calls_of(answer)]
    assert outputs[1] == counter
    assert [int.from_bytes(output, "big") for output in outputs[2:]] == [1, 2]
    nonces = [
        decode_transaction(call.raw, call.sender, is_signed=False).nonce
        for call in calls_of(answer)
    ]
    assert nonces == [0, 1, 0, 1]


def test_money_stays_under_the_key_that_calls_name(cluster: ClusterInMemory) -> None:
    key = home_key(POOR) + 1
    there = [
        PlannedCall(message(sender, to, key, key, value=b"\x05"), None, None)
        for sender, to in ((POOR, COINBASE), (COINBASE, POOR))
    ]
    poor = AccountOverride(POOR, balance=to_amount(5))
    assert len(calls_of(ask(cluster, simulation(block(*there, accounts=(poor,)))))) == 2


def test_blocks_form_a_chain_and_contracts_know_their_hashes(cluster: ClusterInMemory) -> None:
    code = assemble(f"7 BLOCKHASH 6 BLOCKHASH 5 BLOCKHASH {returning(3)}")
    looks = block(planned(RICH, POOR), accounts=(AccountOverride(POOR, code=code),))
    answer = ask(cluster, simulation(block(), looks))
    first, second = (Header.decode(each.header) for each in answer.blocks)
    assert (first.parent_hash, second.parent_hash) == (PARENT.hash, first.hash)
    assert calls_of(answer)[0].output == PARENT.hash + first.hash + bytes(32)


def test_gaps_between_blocks_are_filled() -> None:
    blocks = planned_blocks(simulation(block(), block(number=9), block(timestamp=9_999)))
    places = [(each.overrides.block.number, each.overrides.block.timestamp) for each in blocks]
    assert places == [
        *((number, 1_000 + (number - 5) * GAP_S) for number in (6, 7, 8, 9)),
        (10, 9_999),
    ]


@pytest.mark.parametrize(
    ("blocks", "code"),
    [
        ((block(number=5),), -38020),
        ((block(timestamp=1_000),), -38021),
        ((block(number=5 + 257),), -38026),
        ((block(planned(RICH, POOR, gas=10**9)),), -38015),
        ((block(planned(RICH, POOR, gas=20_999)),), -38013),
        ((block(planned(POOR, RICH, value=b"\x01")),), -38014),
        ((block(planned(RICH, None, data=bytes(49_153))),), -38025),
    ],
)
def test_a_broken_rule_has_its_own_code(
    cluster: ClusterInMemory, blocks: tuple[PlannedBlock, ...], code: int
) -> None:
    assert code_of(ask(cluster, simulation(*blocks))) == code


def test_only_validated_calls_need_the_right_nonce_and_pay(cluster: ClusterInMemory) -> None:
    fees: dict[str, Any] = {
        "max_fee_per_gas": to_amount(BASE_FEE + 1),
        "max_priority_fee_per_gas": b"\x01",
    }
    for code, call in (
        (-38011, planned(RICH, POOR, nonce=7, **fees)),
        (-38012, planned(RICH, POOR)),
    ):
        assert code_of(ask(cluster, simulation(block(call), validates=True))) == code
        assert len(calls_of(ask(cluster, simulation(block(call))))) == 1
    balance = assemble(f"0x{COINBASE.hex()} BALANCE {returning(1)}")
    looks = block(
        planned(RICH, POOR, **fees),
        planned(RICH, POOR, **fees),
        accounts=(AccountOverride(POOR, code=balance),),
        coinbase=COINBASE,
    )
    first, second = calls_of(ask(cluster, simulation(looks, validates=True)))
    assert int.from_bytes(second.output, "big") == first.gas_used


def test_payments_are_logged_if_the_client_wants_it(cluster: ClusterInMemory) -> None:
    paying = assemble(f"0 0 0 0 3 0x{COINBASE.hex()} 50000 CALL POP STOP")
    query = simulation(
        block(planned(RICH, POOR, value=b"\x07"), accounts=(AccountOverride(POOR, code=paying),)),
        traces_transfers=True,
    )
    (call,) = calls_of(ask(cluster, query))
    assert [(contract, topics[0]) for contract, topics, _ in call.logs] == [
        (MONEY, TRANSFER_TOPIC)
    ] * 2
    assert [int.from_bytes(data, "big") for *_, data in call.logs] == [7, 3]
    silent = msgspec.structs.replace(query, traces_transfers=False)
    assert calls_of(ask(cluster, silent))[0].logs == ()


def test_an_answer_has_a_limit(cluster: ClusterInMemory) -> None:
    code = assemble(f"{2**20} 0 RETURN")
    count = SIMULATED_BYTES_MAX // 2**20 + 1
    large = block(*[planned(RICH, POOR)] * count, accounts=(AccountOverride(POOR, code=code),))
    assert code_of(ask(cluster, simulation(large))) == -38026


def test_a_scheduled_fork_brings_the_history_contract_at_its_block() -> None:
    genesis = genesis_with({}, SHARD_COUNT)
    cancun = genesis.rules._replace(fork="cancun").encode()
    environment = BlockEnvironment(5, 1_000, b"", bytes(32), b"", rules=cancun, is_next=True)
    asks = planned(RICH, HISTORY_ADDRESS, data=(6).to_bytes(32, "big"))
    blocks = (PlannedBlock(Overrides(), (asks,)),) * 2
    upcoming = (RuleChange(7, "prague").encode(),)
    query = Simulate(
        0, SHARD_COUNT, blocks, environment, "", PARENT.encode(), b"", False, False, upcoming
    )
    before, after = ClusterInMemory(genesis, first_stores(genesis)).request(query).blocks
    assert (before.calls[0].output, after.calls[0].output) == (
        b"",
        Header.decode(before.header).hash,
    )


def test_a_lone_tip_gets_a_cap_from_its_block(cluster: ClusterInMemory) -> None:
    tipping = planned(RICH, POOR, gas=21_000, max_priority_fee_per_gas=to_amount(3))
    (call,) = calls_of(ask(cluster, simulation(block(tipping), validates=True)))
    sent = decode_transaction(call.raw, RICH, is_signed=False)
    assert (sent.max_fee_per_gas, sent.max_priority_fee_per_gas) == (2 * BASE_FEE + 3, 3)
