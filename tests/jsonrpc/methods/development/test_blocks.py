"""Blocks, time and snapshots are the owner's, with the arguments as the tools send them."""

from unittest.mock import AsyncMock

import pytest

from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.wire.development import Mine, SetLogging, SetMining, Settings
from tests.cluster.steady_loop import run_steadily
from tests.jsonrpc.methods.development.asking import (
    STRANGERS,
    balance,
    block,
    height,
    refusal,
    returned,
    send,
    time_of,
)
from tests.patience import wait_for
from tests.system.processes.listener import listening
from tests.system.processes.web3_wallets import counter_code, word

LATER = 4_000_000_000
PAYMENT = {"to": STRANGERS[0], "value": "0x1"}


@pytest.mark.parametrize(
    ("method", "arguments", "answer", "offsets"),
    [
        ("evm_mine", [], "0x0", [0]),
        ("evm_mine", [LATER + 7], "0x0", [7]),
        ("evm_mine", [{"blocks": 3, "timestamp": None}], "0x0", [0, 1, 2]),
        ("hardhat_mine", [], True, [0]),
        ("hardhat_mine", ["0x03", "0x3c"], True, [0, 60, 120]),
        ("hardhat_mine", ["0x0"], True, []),
        ("anvil_mine", [2, 12], True, [0, 12]),
    ],
)
def test_blocks_are_made_at_the_chosen_times(chain, method, arguments, answer, offsets):
    chain.request("evm_setNextBlockTimestamp", LATER)
    assert chain.request(method, *arguments) == answer
    assert [time_of(chain, hex(each + 1)) - LATER for each in range(height(chain))] == offsets


@pytest.mark.parametrize(
    ("method", "given"),
    [("evm_setNextBlockTimestamp", hex(LATER)), ("anvil_setNextBlockTimestamp", LATER)],
)
def test_a_chosen_time_is_the_next_blocks_and_does_not_go_back(chain, method, given):
    assert chain.request(method, given) is True
    send(chain, **PAYMENT)
    assert time_of(chain) == LATER
    assert "lower than or equal" in refusal(chain, method, given).message


@pytest.mark.parametrize(
    ("method", "given"), [("evm_increaseTime", 10**8), ("anvil_increaseTime", hex(10**8))]
)
def test_jumps_of_the_clock_add_up(chain, method, given):
    chain.request("evm_mine", LATER)
    first, second = (int(chain.request(method, given)) for _ in range(2))
    assert second - first == 10**8
    chain.request("evm_mine")
    assert (time_of(chain) - LATER) // 10**8 == 2


@pytest.mark.parametrize(
    ("method", "given"), [("evm_setTime", 1_000 * LATER), ("anvil_setTime", hex(LATER))]
)
def test_the_clock_is_set_in_seconds_or_milliseconds_but_not_before_the_latest_block(
    chain, method, given
):
    chain.request("evm_mine", LATER - 10**8)
    assert 10**8 // 2 < chain.request(method, given) <= 10**8
    chain.request("evm_increaseTime", 10**8)
    chain.request("evm_setNextBlockTimestamp", LATER + 10**8)
    assert chain.request(method, given) == 0
    chain.request("evm_mine")
    assert LATER <= time_of(chain) < LATER + 10**8
    assert "lower than previous" in refusal(chain, method, LATER - 1).message


@pytest.mark.parametrize(
    ("setter", "getter", "left"),
    [("evm_setAutomine", "hardhat_getAutomine", 1), ("anvil_setAutomine", "anvil_getAutomine", 0)],
)
def test_without_automine_transactions_wait(chain, setter, getter, left):
    assert chain.request(getter) is True
    assert chain.request(setter, False) is True
    assert chain.request(getter) is False
    sent = chain.request("eth_sendTransaction", PAYMENT)
    assert [each["hash"] for each in chain.request("eth_pendingTransactions")] == [sent]
    assert height(chain) == 0
    chain.request(setter, True)  # anvil mines what waits, and hardhat's node doesn't
    assert len(chain.request("eth_pendingTransactions")) == left


def test_blocks_come_at_an_interval(chain):
    chain.request("evm_setAutomine", False)
    sent = chain.request("eth_sendTransaction", PAYMENT)
    chain.request("evm_setIntervalMining", 5)
    wait_for(lambda: height(chain) >= 3, "no blocks came")
    assert block(chain, "0x1")["transactions"] == [sent]


@pytest.mark.parametrize(
    ("method", "given"), [("evm_setIntervalMining", 5_000), ("anvil_setIntervalMining", 5)]
)
def test_hardhats_interval_is_in_milliseconds_and_anvils_in_seconds(method, given):
    owner = AsyncMock()
    assert run_steadily(DEVELOPMENT_METHODS[method].run(owner, given)) is True
    assert owner.order.await_args.args == (SetMining(interval_ms=5_000),)


@pytest.mark.parametrize("method", ["hardhat_setLoggingEnabled", "anvil_setLoggingEnabled"])
@pytest.mark.parametrize("is_on", [False, True])
def test_logging_is_turned_on_and_off(method, is_on):
    owner = AsyncMock()
    assert run_steadily(DEVELOPMENT_METHODS[method].run(owner, is_on)) is True
    assert owner.order.await_args.args == (SetLogging(is_on),)


def test_one_block_has_all_that_waits(chain):
    for who in STRANGERS:
        chain.request("hardhat_setCode", who, "0x6103e85b600190038060035700")  # counts down
    accounts = chain.request("eth_accounts")[:4]
    chain.request("evm_setAutomine", False)
    sent = [
        chain.request("eth_sendTransaction", {"from": who, "to": to, "gas": hex(gas)})
        for who, gas in zip(accounts, (10**5, 10**6) * 2, strict=True)
        for to in (accounts[1], *STRANGERS)
    ]
    chain.request("evm_mine")
    assert block(chain)["transactions"] == sent


@pytest.mark.parametrize("method", ["hardhat_dropTransaction", "anvil_dropTransaction"])
def test_a_dropped_transaction_stays_away_and_keeps_its_reason(chain, method):
    chain.request("evm_setAutomine", False)
    sent = chain.request("eth_sendTransaction", PAYMENT)
    assert [chain.request(method, sent) for _ in range(2)] == [True, False]
    chain.request("hardhat_mine", "0xa")
    assert balance(chain, STRANGERS[0]) == 0
    assert "dropped" in chain.request("qp_getTransactionStatus", sent)["reason"]


def test_the_pools_of_all_shards_can_be_emptied(chain):
    chain.request("evm_setAutomine", False)
    for each in chain.accounts:
        chain.request("eth_sendTransaction", {"from": each.address, **PAYMENT})
    assert len(chain.request("eth_pendingTransactions")) == 10
    assert chain.request("anvil_dropAllTransactions") is True
    chain.request("evm_mine")
    assert block(chain)["transactions"] == []


@pytest.mark.parametrize(
    ("take", "revert"), [("evm_snapshot", "evm_revert"), ("anvil_snapshot", "anvil_revert")]
)
def test_a_snapshot_brings_everything_back_once(chain, take, revert):
    contract = send(chain, data="0x" + counter_code().hex())["contractAddress"]
    before, snapshot = block(chain), chain.request(take)
    late = send(chain, to=contract, data="0x" + word(42).hex())["transactionHash"]
    assert [chain.request(revert, each) for each in ("no number", snapshot, snapshot)] == [
        False,
        True,
        False,
    ]
    assert (block(chain), returned(chain, contract)) == (before, 0)
    assert chain.request("eth_getTransactionReceipt", late) is None


@pytest.mark.parametrize(("method", "arguments"), [("hardhat_reset", []), ("anvil_reset", [{}])])
def test_a_reset_goes_back_to_block_0(chain, method, arguments):
    chain.request("hardhat_setBalance", STRANGERS[0], "0x5")
    send(chain, **PAYMENT)
    chain.request("evm_setAutomine", False)
    assert chain.request(method, *arguments) is True
    assert (height(chain), balance(chain, STRANGERS[0])) == (0, 0)
    assert chain.request("hardhat_getAutomine") is True


def test_blocks_that_replace_reverted_ones_are_news(chain):
    filter_id, made = chain.request("eth_newBlockFilter"), []
    with listening(chain.url) as listener:
        (heads,) = listener.subscribe(("eth_subscribe", ["newHeads"]))
        for value in ("0x1", "0x2"):
            snapshot = chain.request("evm_snapshot")
            made.append(send(chain, to=STRANGERS[0], value=value)["blockHash"])
            assert chain.request("eth_getFilterChanges", filter_id) == made[-1:]
            wait_for(lambda: [each["hash"] for each in heads] == made, "a block wasn't told")
            chain.request("evm_revert", snapshot)


def test_a_call_sees_nothing_of_a_reverted_change_on_any_shard(chain):
    for value in (5, 6):
        snapshot = chain.request("evm_snapshot")
        for who in STRANGERS:
            chain.request("hardhat_setBalance", who, hex(value))
        for who in STRANGERS:
            code = f"0x73{who[2:]}3160005260206000f3"  # returns the balance
            assert int(chain.request("eth_call", {"data": code}, "latest"), 16) == value
        chain.request("evm_revert", snapshot)


def test_estimates_and_pending_calls_have_the_next_time(chain):
    lock = {"to": "0x" + "cd" * 20}
    chain.request("evm_mine")
    end = time_of(chain) + 10_000
    chain.request("hardhat_setCode", lock["to"], f"0x63{end:08x}4210600b57005b5f5ffd")
    for order in (("evm_setNextBlockTimestamp", end), ("evm_increaseTime", 10_000)):
        snapshot = chain.request("evm_snapshot")
        chain.request(*order)
        chain.request("evm_revert", chain.request("evm_snapshot"))  # which keeps the chosen time
        assert "reverted" in refusal(chain, "eth_call", lock, "latest").message
        assert chain.request("eth_call", lock, "pending") == "0x"
        assert int(chain.request("eth_estimateGas", lock), 16) > 21_000
        send(chain, **lock, gas=None)
        chain.request("evm_revert", snapshot)


def test_an_indexer_can_trace_a_development_chain_from_block_0(chain):
    assert chain.request("debug_traceBlockByNumber", "0x0", {"tracer": "callTracer"}) == []


@pytest.mark.parametrize(("interval_ms", "apart_s"), [(0, 1), (100, 0), (1_000, 1)])
def test_anvils_many_blocks_share_a_timestamp_while_regular_blocks_do(interval_ms, apart_s):
    owner, method = AsyncMock(), DEVELOPMENT_METHODS["anvil_mine"]
    owner.settings.return_value = Settings(interval_ms=interval_ms)
    run_steadily(method.run(owner, 32, method.arguments[1].default))
    assert owner.order.await_args.args == (Mine(32, apart_s),)
