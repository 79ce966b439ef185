"""Whatever transaction one method gives, all methods that take one accept."""

import pytest
from eth_account import Account

from cluster.testing import start_chain
from tests.runners.assembler import assemble

CONTRACT, SEVEN = "0x" + "c1" * 20, f"0x{7:064x}"
CODE = "0x" + assemble("0 SLOAD 7 ADD 0 MSTORE 32 0 RETURN").hex()
SIGNED = Account.sign_authorization({"chainId": 0, "address": CONTRACT, "nonce": 0}, b"k" * 32)
NUMBERS = {"chainId": 0, "nonce": 0, "yParity": SIGNED.y_parity, "r": SIGNED.r, "s": SIGNED.s}
AUTHORIZATION = {"address": CONTRACT} | {name: hex(each) for name, each in NUMBERS.items()}
KINDS = {
    "legacy": {"type": "0x0"},
    "access list": {"type": "0x1"},
    "dynamic fee": {},
    "set code": {"authorizationList": [AUTHORIZATION]},
    "creation": {"to": None, "data": CODE},
    "no sender": {"from": None},
}


@pytest.fixture(scope="module")
def chain():
    with start_chain() as chain:
        chain.request("eth_sendTransaction", {"to": CONTRACT})  # so the next nonce isn't 0
        chain.request("anvil_setCode", CONTRACT, CODE)
        chain.request("evm_setAutomine", False)
        yield chain


def simulate(chain, call):
    options = {"validation": True, "returnFullTransactions": True}
    return chain.request("eth_simulateV1", {"blockStateCalls": [{"calls": [call]}]} | options)[0]


def views_of(chain, filled):
    """The different ways in which the node shows a transaction on its way into a block."""
    ask = chain.request
    with chain.isolated():
        views = [filled, ask("eth_signTransaction", filled)["tx"]]
        sent = ask("eth_sendTransaction", filled)
        views.append(ask("eth_getTransactionByHash", sent))
        (of_sender,) = ask("txpool_content")["pending"].values()
        views += of_sender.values()
        views += ask("txpool_contentFrom", filled["from"])["pending"].values()
        views += ask("eth_getBlockByNumber", "pending", True)["transactions"]
        ask("evm_mine")
        views.append(ask("eth_getTransactionByHash", sent))
        views += ask("eth_getBlockByNumber", "latest", True)["transactions"]
    assert len(views) == 8
    return [each for at, each in enumerate(views) if each not in views[:at]]


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_transaction_that_the_node_shows_is_the_same_one_to_every_method(chain, kind):
    ask = chain.request
    wanted = {"from": ask("eth_accounts")[0], "to": CONTRACT} | KINDS[kind]
    if kind != "legacy":
        wanted |= ask("eth_createAccessList", wanted)
    filled = ask("eth_fillTransaction", wanted)["tx"]
    assert (filled["gasPrice"] is None) == ("maxFeePerGas" in filled)
    signed = ask("eth_signTransaction", filled)
    (simulated,) = simulate(chain, filled)["transactions"]
    for view in (*views_of(chain, filled), simulated):
        assert ask("eth_call", view) == SEVEN
        assert int(ask("eth_estimateGas", view), 16) <= int(filled["gas"], 16)
        assert simulate(chain, view)["calls"][0]["returnData"] == SEVEN
        assert ask("debug_traceCall", view, "latest", {"tracer": "callTracer"})["output"] == SEVEN
        assert ask("trace_call", view, ["trace"])["output"] == SEVEN
        assert ask("eth_createAccessList", view).keys() == {"accessList", "gasUsed"}
        with chain.isolated():
            again = [ask(f"eth_{each}Transaction", view) for each in ("fill", "sign", "send")]
        if (
            view is not simulated or filled["gasPrice"] is None
        ):  # simulations have no types 0 and 1
            assert [again[0]["tx"], *again[1:]] == [filled, signed, signed["tx"]["hash"]]
