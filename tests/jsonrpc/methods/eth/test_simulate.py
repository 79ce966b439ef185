"""eth_simulateV1: how its answer looks."""

from tests.jsonrpc.accounts import ALICE, BOB, CHAIN_ID, READ_GAS, REFUSER, TOKEN, text, words
from tests.jsonrpc.headers import GWEI

CALL = {"from": ALICE.address, "to": text(TOKEN)}


def payload(*calls: dict[str, str], **options: bool) -> dict[str, object]:
    return {"blockStateCalls": [{"calls": calls}], **options}


def test_calls_have_results_beside_their_block(door, chain) -> None:
    simulations = chain.spy("simulate")
    calls = CALL, CALL | {"gas": hex(22_000)}, CALL | {"to": text(REFUSER), "data": "0x09"}
    (block,) = door.request("eth_simulateV1", payload(*calls), "0x1")
    assert simulations.call_args.args[0].client == door.network_address
    assert block["parentHash"] == door.request("eth_getBlockByNumber", "0x1", False)["hash"]
    assert (block["number"], len(set(block["transactions"]))) == ("0x2", 3)
    done, failed, reverted = block["calls"]
    assert (done["status"], done["returnData"]) == ("0x1", text(words(7)))
    assert done["gasUsed"] == done["maxUsedGas"] == hex(READ_GAS)
    assert failed["error"] == {"code": -32015, "message": "vm execution error: out of gas"}
    assert reverted["error"] == {"code": 3, "message": "execution reverted", "data": "0x09"}


def test_logs_are_counted_over_the_block_with_those_of_traced_transfers(door) -> None:
    calls = CALL | {"data": text(words(10, 11))}, CALL | {"to": text(BOB), "value": hex(12)}
    (block,) = door.request("eth_simulateV1", payload(*calls, traceTransfers=True))
    logs = [log for call in block["calls"] for log in call["logs"]]
    assert [(log["logIndex"], log["data"]) for log in logs] == [
        (hex(index), text(words(10 + index))) for index in range(3)
    ]
    assert logs[-1]["transactionHash"] == block["transactions"][1]


def test_whole_transactions_have_the_sender_that_the_call_names(door) -> None:
    wanted = payload(CALL | {"from": text(BOB)}, returnFullTransactions=True)
    (block,) = door.request("eth_simulateV1", wanted)
    (transaction,) = block["transactions"]
    assert (transaction["from"], transaction["blockHash"]) == (text(BOB), block["hash"])


def test_a_refusal_keeps_its_code(door) -> None:
    used = CALL | {"nonce": "0x5", "maxFeePerGas": hex(GWEI)}
    error = door.refusal("eth_simulateV1", payload(used, validation=True))
    assert error["code"] == -38010
    assert "nonce too low" in error["message"]


def test_a_call_for_another_chain_is_refused(door) -> None:
    error = door.refusal("eth_simulateV1", payload(CALL | {"chainId": "0x1"}))
    assert error["message"] == f"chainId does not match node's (have=1, want={CHAIN_ID})"
