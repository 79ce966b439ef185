"""The node completes and signs transactions, and answers when they have their blocks."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from eth_account import Account as Wallet

from tests.jsonrpc.methods.development.asking import (
    FIRST,
    GWEI,
    SECOND,
    STRANGERS,
    block,
    refusal,
    send,
)
from tests.runners.assembler import assemble


def test_a_transaction_gets_what_its_sender_left_out(chain):
    sent = chain.request("eth_sendTransaction", {"to": SECOND, "value": "0x5"})
    found = chain.request("eth_getTransactionByHash", sent)
    shown = [found[name] for name in ("from", "chainId", "nonce", "value", "type", "blockNumber")]
    assert shown == [FIRST, hex(chain.chain_id), "0x0", "0x5", "0x2", "0x1"]


def test_a_transaction_that_waits_gets_the_gas_that_it_needs(chain):
    chain.request("evm_setAutomine", False)
    sent = chain.request("eth_sendTransaction", {"to": SECOND})
    assert chain.request("eth_getTransactionByHash", sent)["gas"] == hex(21_000)


def test_a_sender_can_choose_everything(chain):
    chosen = {"from": SECOND, "nonce": "0x7", "gas": "0x19999", "gasPrice": hex(2 * GWEI)}
    chain.request("evm_setAutomine", False)
    sent = chain.request("eth_sendTransaction", chosen | {"data": "0x60"})
    found = chain.request("eth_getTransactionByHash", sent)
    assert found == found | chosen | {"to": None, "input": "0x60"}


@pytest.mark.parametrize(
    ("code", "error"),
    [("0x60075f5360015ffd", (3, "0x07")), ("0xfe", (-32000, "0x")), ("0x5b5f56", (-32000, "0x"))],
)
def test_the_answer_to_a_failed_transaction_is_the_reason(chain, code, error):
    chain.request("hardhat_setCode", STRANGERS[0], code)
    failure = refusal(chain, "eth_sendTransaction", {"to": STRANGERS[0], "gas": "0x9999"})
    assert (failure.code, failure.data) == error
    (mined,) = block(chain)["transactions"]
    assert chain.request("eth_getTransactionReceipt", mined)["status"] == "0x0"


def test_a_signed_transaction_has_its_block_at_once(chain):
    fields = {"to": chain.accounts[1].address, "gas": 21_000, "gasPrice": 2 * GWEI, "nonce": 0}
    signed = Wallet.sign_transaction(fields | {"chainId": chain.chain_id}, chain.accounts[0].key)
    sent = chain.request("eth_sendRawTransaction", signed.raw_transaction.to_0x_hex())
    assert block(chain)["transactions"] == [sent]


def test_an_estimate_sees_the_transactions_that_wait(chain):
    chain.request("hardhat_setCode", STRANGERS[0], "0x60015f5500")  # stores 1 in slot 0
    chain.request("evm_setAutomine", False)
    call = {"to": STRANGERS[0]}
    first = chain.request("eth_estimateGas", call)
    chain.request("eth_sendTransaction", call)
    assert chain.request("eth_estimateGas", call, "latest") == first
    assert int(chain.request("eth_estimateGas", call), 16) < int(first, 16) - 15_000


def test_a_development_account_with_code_still_sends(chain):
    chain.request("hardhat_setCode", SECOND, "0x00")
    assert send(chain, **{"from": SECOND, "to": STRANGERS[0]})["from"] == SECOND


def test_transactions_that_are_sent_at_once_get_their_own_nonces(chain):
    with ThreadPoolExecutor(8) as threads:
        receipts = threads.map(lambda _: send(chain, to=STRANGERS[0]), range(8))
    assert len({each["transactionHash"] for each in receipts}) == 8


LISTED = [{"address": Wallet.from_key(b"\1" * 32).address, "storageKeys": ["0x" + "07" * 32]}]
AUTHORIZED = [
    {
        "chainId": "0x0",
        "address": LISTED[0]["address"],
        "nonce": "0x1",
        "yParity": "0x1",
        "r": "0x2",
        "s": "0x3",
    }
]
FEES = {"maxFeePerGas": hex(9 * GWEI), "maxPriorityFeePerGas": "0x2"}


@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        (0, {"gasPrice": hex(9 * GWEI)}),
        (1, {"gasPrice": hex(9 * GWEI), "accessList": LISTED}),
        (2, FEES),
        (4, FEES | {"authorizationList": AUTHORIZED}),
    ],
)
def test_a_transaction_is_signed_with_the_type_that_its_fields_ask_for(chain, kind, fields):
    wanted = {
        "to": LISTED[0]["address"],
        "gas": "0x30000",
        "nonce": "0x0",
        "value": "0x1",
    } | fields
    signed = chain.request("eth_signTransaction", {"from": SECOND, **wanted})
    expected = Wallet.sign_transaction(wanted | {"chainId": chain.chain_id}, chain.accounts[1].key)
    assert (signed["raw"], signed["tx"]["type"]) == (
        expected.raw_transaction.to_0x_hex(),
        hex(kind),
    )
    assert chain.request("eth_getTransactionByHash", signed["tx"]["hash"]) is None
    assert chain.request("eth_sendTransaction", {"from": SECOND, **wanted}) == signed["tx"]["hash"]


def test_an_impersonated_account_keeps_its_authorizations(chain):
    chain.request("hardhat_setBalance", STRANGERS[0], hex(10**18))
    chain.request("hardhat_impersonateAccount", STRANGERS[0])
    receipt = send(chain, **{"from": STRANGERS[0], "to": FIRST, "authorizationList": AUTHORIZED})
    found = chain.request("eth_getTransactionByHash", receipt["transactionHash"])
    assert (found["from"], len(found["authorizationList"])) == (STRANGERS[0], 1)


def test_a_tip_without_a_fee_cap_is_kept(chain):
    signed = chain.request("eth_signTransaction", {"to": FIRST, "maxPriorityFeePerGas": "0x7"})
    assert signed["tx"]["maxPriorityFeePerGas"] == "0x7"


def set_code(chain, address, program):
    chain.request("hardhat_setCode", address, "0x" + assemble(program).hex())


@pytest.fixture
def payment(chain):
    """A delegated wallet's call, which pays nearly all its ether to a contract, and ignores a failure."""
    payee, code = STRANGERS[:2]
    set_code(chain, payee, "1 7 SSTORE")
    set_code(chain, code, f"0 0 0 0 {10**18 - 10**15} {payee} GAS CALL")
    chain.request("hardhat_setCode", FIRST, "0xef0100" + code[2:])
    chain.request("hardhat_setBalance", FIRST, hex(10**18))
    return {"from": FIRST, "to": FIRST, "gasPrice": hex(2 * GWEI)}


@pytest.mark.parametrize("way", ["sent", "filled", "in a reorg"])
def test_the_gas_that_the_node_chooses_leaves_a_wallet_its_payment(chain, payment, way):
    if way == "filled":
        payment = chain.request("eth_fillTransaction", payment | {"gasPrice": None})["tx"]
    if way == "in a reorg":
        chain.request("hardhat_mine", 2)
        chain.request("anvil_reorg", 1, [[payment, 0]])
    else:
        chain.request("eth_sendTransaction", payment)
    assert chain.request("eth_getBalance", STRANGERS[0]) != "0x0"


def test_an_access_list_covers_a_wallets_payment(chain, payment):
    listed = chain.request("eth_createAccessList", payment)["accessList"]
    assert {"address": STRANGERS[0], "storageKeys": [f"0x{7:064x}"]} in listed


@pytest.mark.parametrize("ending", ["", "ISZERO 99 JUMPI"])
@pytest.mark.parametrize("affordable_gas", [0, 30_000, 10**6])
def test_fees_that_the_node_chooses_do_not_limit_the_filled_gas(chain, affordable_gas, ending):
    set_code(chain, STRANGERS[0], f"0 0 0 0 0 {STRANGERS[1]} GAS CALL {ending}")
    set_code(chain, STRANGERS[1], "1 0 SSTORE")
    call = {"from": FIRST, "to": STRANGERS[0]}
    rich = chain.request("eth_fillTransaction", call)["tx"]
    chain.request("hardhat_setBalance", FIRST, hex(affordable_gas * int(rich["maxFeePerGas"], 16)))
    assert chain.request("eth_fillTransaction", call)["tx"] == rich


def test_filling_refuses_a_given_price_that_the_sender_cannot_pay(chain):
    call = {"from": STRANGERS[0], "to": FIRST, "gasPrice": hex(2 * GWEI)}
    assert "exceeds allowance (0)" in str(refusal(chain, "eth_fillTransaction", call))


@pytest.mark.parametrize("method", ["eth_fillTransaction", "eth_signTransaction"])
def test_the_gas_that_the_node_chooses_covers_work_that_depends_on_the_price(chain, method):
    set_code(chain, STRANGERS[0], "GASPRICE 0 SSTORE")
    assert int(chain.request(method, {"to": STRANGERS[0]})["tx"]["gas"], 16) > 43_000


@pytest.mark.parametrize("opcode", ["GASPRICE", "BASEFEE"])
def test_a_sender_without_ether_gets_the_gas_for_the_filled_price(chain, opcode):
    set_code(chain, STRANGERS[0], f"{opcode} 0 SSTORE")
    call = {"from": STRANGERS[1], "to": STRANGERS[0]}
    assert int(chain.request("eth_fillTransaction", call)["tx"]["gas"], 16) > 43_000
    assert "insufficient" in str(refusal(chain, "eth_fillTransaction", call | {"value": "0x1"}))


NEEDS_MILLIONS, BURNS_ALL = "4000000 GAS LT 99 JUMPI 0 0 LOG0", "99 JUMP"


def wallet_with_work(chain, work, funds_in_gas, payment_in_gas):
    """Make the call of a wallet that pays the first stranger, and then tries some work."""
    payee, code, worker = STRANGERS[:3]
    price = int(chain.request("eth_gasPrice"), 16)
    set_code(chain, worker, work)
    paying = f"0 0 0 0 {payment_in_gas * price} {payee} GAS CALL"
    set_code(chain, code, f"{paying} 0 0 0 0 0 {worker} GAS CALL")
    chain.request("hardhat_setCode", FIRST, "0xef0100" + code[2:])
    chain.request("hardhat_setBalance", FIRST, hex(funds_in_gas * price))
    return {"from": FIRST, "to": FIRST}


@pytest.mark.parametrize("work", [NEEDS_MILLIONS, BURNS_ALL])
@pytest.mark.parametrize("is_filled", [False, True])
def test_without_a_price_optional_work_does_not_cost_a_wallet_its_payment(chain, work, is_filled):
    call = wallet_with_work(chain, work, 10**7, 7 * 10**6)
    if is_filled:
        call = chain.request("eth_fillTransaction", call)["tx"]
    else:
        call["gas"] = chain.request("eth_estimateGas", call)
    chain.request("eth_sendTransaction", call)
    assert chain.request("eth_getBalance", STRANGERS[0]) != "0x0"


@pytest.mark.parametrize("funds_in_gas", [0, 100_000])
def test_without_a_price_a_poor_wallet_that_pays_nothing_is_estimated_in_full(chain, funds_in_gas):
    call = wallet_with_work(chain, NEEDS_MILLIONS, funds_in_gas, 0)
    assert int(chain.request("eth_estimateGas", call), 16) > 4_000_000


def test_a_sender_can_afford_what_is_filled_for_a_contract_that_burns_all_gas(chain):
    set_code(chain, STRANGERS[0], f"0 0 0 0 0 {STRANGERS[1]} GAS CALL")
    set_code(chain, STRANGERS[1], BURNS_ALL)
    chain.request("hardhat_setBalance", FIRST, hex(10**6 * GWEI))
    filled = chain.request("eth_fillTransaction", {"from": FIRST, "to": STRANGERS[0]})["tx"]
    assert int(filled["gas"], 16) * int(filled["maxFeePerGas"], 16) <= 10**6 * GWEI
