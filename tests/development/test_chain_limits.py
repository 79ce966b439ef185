"""The operator's limits, revert reasons and traced calls, as a client of a development chain meets them."""

import pytest
from msgspec.structs import replace

from cluster.testing import RequestFailed, start_chain, thread
from tests.runners.assembler import assemble

CONTRACT, STRANGER = "0x" + "c1" * 20, "0x" + "c2" * 20
GAS_LEFT = "GAS 0 MSTORE 32 0 RETURN"
ENDLESS = "JUMPDEST 0 JUMP"
LIMITS = {
    "rpc.gascap": 0,
    "rpc.evmtimeout": "50ms",
    "rpc.txfeecap": 0.3,
    "rpc.logcap": 2,
    "rpc.tracetimeout": "1h",
    "rpc.tracesizecap": "5KB",
    "txpool.globalslots": 3,
}


def chain_with(limits):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(thread, "_CONFIG", replace(thread._CONFIG, limits=limits))
        with start_chain() as chain:
            yield chain


@pytest.fixture(scope="module")
def limited():
    yield from chain_with(LIMITS)


@pytest.fixture(scope="module")
def capped():
    yield from chain_with({"rpc.gascap": 100_000, "rpc.evmtimeout": 0, "rpc.tracetimeout": 0})


def calling(chain, program):
    chain.request("hardhat_setCode", CONTRACT, "0x" + assemble(program).hex())
    return {"from": chain.accounts[0].address, "to": CONTRACT}


def refusal(chain, *request):
    with pytest.raises(RequestFailed) as failed:
        chain.request(*request)
    return failed.value.message


def test_a_call_gets_the_gas_of_the_cap_and_is_told_when_that_runs_out(capped):
    call = calling(capped, GAS_LEFT)
    for asked in (call, call | {"gas": hex(10**7)}):
        assert int(capped.request("eth_call", asked), 16) == 100_000 - 21_002
    call, cited = calling(capped, ENDLESS), "; the node's --rpc.gascap is 100000"
    assert refusal(capped, "eth_call", call) == "out of gas" + cited
    assert refusal(capped, "eth_call", call | {"gas": hex(50_000)}) == "out of gas"
    assert refusal(capped, "eth_estimateGas", call).endswith("allowance (100000)" + cited)


def test_without_a_cap_the_timeout_ends_a_call(limited):
    aborted = "execution aborted (timeout = 50ms); the node's --rpc.evmtimeout is 50ms"
    assert refusal(limited, "eth_call", calling(limited, ENDLESS)) == aborted


def test_a_transaction_may_offer_the_fee_cap_and_no_more(limited):
    payment = {"from": limited.accounts[1].address, "to": STRANGER, "gas": hex(30_000)}
    assert limited.request("eth_sendTransaction", payment | {"gasPrice": hex(10**13)})
    assert refusal(limited, "eth_sendTransaction", payment | {"gasPrice": hex(10**13 + 1)}) == (
        "tx fee (0.30 ether) exceeds the configured cap (0.30 ether); the node's --rpc.txfeecap is 0.3"
    )


def test_searches_and_traces_name_their_limits(limited):
    call = calling(limited, "0 0 LOG0 " * 2 + "1 POP " * 100) | {"gas": hex(100_000)}
    sent = [limited.request("eth_sendTransaction", call) for _ in range(2)]
    assert "--rpc.logcap is 2" in refusal(limited, "eth_getLogs", {"fromBlock": "0x0"})
    assert refusal(limited, "debug_traceTransaction", sent[0]).endswith("tracesizecap is 5KB")
    assert limited.request("trace_transaction", sent[0])


def test_a_full_pool_names_its_limit(limited):
    payment = {"from": limited.accounts[2].address, "to": STRANGER, "gas": hex(21_000)}
    with limited.isolated():
        limited.request("evm_setAutomine", False)
        for _ in range(3):
            limited.request("eth_sendTransaction", payment)
        full = "txpool is full; the node's --txpool.globalslots is 3"
        assert refusal(limited, "eth_sendTransaction", payment) == full


def test_a_full_pool_compares_tips_at_the_next_base_fee(limited):
    def pay(sender, fee_cap, tip):
        fees = {"maxFeePerGas": hex(fee_cap), "maxPriorityFeePerGas": hex(tip)}
        payment = {"from": sender.address, "to": STRANGER, "gas": hex(21_000)}
        return limited.request("eth_sendTransaction", payment | fees)

    base_fee, first, second = 10**10, limited.accounts[0], limited.accounts[3]  # in one shard
    with limited.isolated():
        limited.request("evm_setAutomine", False)
        limited.request("anvil_setNextBlockBaseFeePerGas", hex(base_fee))
        capped = [pay(first, base_fee + 1, base_fee) for _ in range(3)]
        pay(second, base_fee + 2, 2)
        assert limited.request("eth_getTransactionByHash", capped[-1]) is None


def test_a_receipt_has_what_its_transaction_has_reverted_with(capped):
    call = calling(capped, "CALLDATASIZE 0 MSTORE CALLDATASIZE 0 REVERT") | {"gas": hex(90_000)}
    with capped.isolated():
        capped.request("evm_setAutomine", False)
        asked = (call | {"data": "0x" + "00" * 32}, call, call | {"to": STRANGER})
        sent = [capped.request("eth_sendTransaction", each) for each in asked]
        capped.request("evm_mine")
        receipts = [capped.request("eth_getTransactionReceipt", each) for each in sent]
        assert [each.get("revertReason") for each in receipts] == [f"0x{32:064x}", None, None]
        assert capped.request("eth_getBlockReceipts", "latest") == receipts


def test_a_traced_call_shows_its_calls_and_what_the_coinbase_gets(capped):
    call = calling(capped, "1 0 SSTORE " + GAS_LEFT) | {"maxPriorityFeePerGas": "0x5"}
    traced = capped.request("trace_call", call, ["trace", "stateDiff"])
    assert traced["output"] == capped.request("eth_call", call)
    (only,) = traced["trace"]
    coinbase = capped.request("eth_coinbase")
    delta = traced["stateDiff"][coinbase]["balance"]
    before = int(capped.request("eth_getBalance", coinbase, "latest"), 16)
    after = int(delta["+"] if "+" in delta else delta["*"]["to"], 16)
    assert after - before == 5 * (21_000 + int(only["result"]["gasUsed"], 16))
    assert list(traced["stateDiff"][CONTRACT]["storage"]) == [f"0x{0:064x}"]


def test_a_call_is_accepted_at_the_quoted_price_while_the_base_fee_falls(capped):
    call = calling(capped, GAS_LEFT)
    capped.request("evm_mine")
    latest = capped.request("eth_getBlockByNumber", "latest", False)["baseFeePerGas"]
    assert int(capped.request("eth_baseFee"), 16) < int(latest, 16)
    assert capped.request("eth_call", call | {"gasPrice": capped.request("eth_gasPrice")})


def test_a_filled_transaction_comes_after_the_pending_ones_and_pays_the_minimum():
    with start_chain() as chain:
        call = calling(chain, GAS_LEFT)
        chain.request("evm_setAutomine", False)
        chain.request("hardhat_setMinGasPrice", hex(10**11))
        first = chain.request("eth_fillTransaction", call)["tx"]
        del first["gasPrice"]
        sent = chain.request("eth_sendTransaction", first)
        second = chain.request("eth_fillTransaction", call)["tx"]
        assert int(second["nonce"], 16) == int(first["nonce"], 16) + 1
        chain.request("evm_mine")
        assert chain.request("eth_getTransactionReceipt", sent)["status"] == "0x1"


@pytest.mark.parametrize("fees", [{}, {"gasPrice": hex(10**10)}])
def test_trace_call_gives_a_sender_what_it_lacks_but_geths_tracers_do_not(capped, fees):
    call = (
        calling(capped, "CALLVALUE 0 MSTORE 32 0 RETURN")
        | {"from": STRANGER, "value": "0x7"}
        | fees
    )
    traced = capped.request("trace_call", call, ["trace", "stateDiff"])
    assert int(traced["output"], 16) == 7
    assert traced["stateDiff"][CONTRACT]["balance"] == {"*": {"from": "0x0", "to": "0x7"}}
    assert "insufficient funds" in refusal(capped, "debug_traceCall", call, "latest")
    assert capped.request("eth_getBalance", STRANGER, "latest") == "0x0"
