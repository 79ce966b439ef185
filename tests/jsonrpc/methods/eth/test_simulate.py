"""eth_simulateV1: what the node is asked, and how its answer looks."""

from __future__ import annotations

from quarkparsec.chain.log import Log
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.call_errors import SimulationRefused
from quarkparsec.types import Gas, Hash32
from quarkparsec.wire.simulation import SimulatedBlock, SimulatedCall
from tests.jsonrpc.cluster import ALICE, CHAIN_ID, TOKEN, Door, MemoryCluster, sign

CALL = {"from": ALICE.address, "to": "0x" + TOKEN.hex()}
PAYLOAD = {"blockStateCalls": [{"calls": [CALL, CALL]}], "traceTransfers": True}


def simulated(cluster: MemoryCluster, *errors: str) -> SimulatedBlock:
    """A block in which each call has two logs."""
    raw, log = sign(nonce=6), Log(TOKEN, (Hash32(b"\x07" * 32),), b"\x08")
    calls = [
        SimulatedCall(raw, TOKEN, b"\x09", Gas(21_000), Gas(22_000), error, (log, log))
        for error in errors
    ]
    return SimulatedBlock(cluster.head().header.encode(), tuple(calls))


def test_calls_have_results_beside_their_block(door: Door, cluster: MemoryCluster) -> None:
    cluster.simulated = [simulated(cluster, "", "out of gas", "execution reverted")]
    (block,) = door.request("eth_simulateV1", PAYLOAD, "0x1")
    ((asked, epoch),) = cluster.simulations
    assert (len(asked.blocks[0].calls), asked.traces_transfers, epoch) == (2, True, 1)
    assert asked.client == door.network_address
    assert block["hash"] == "0x" + cluster.head().hash.hex()
    assert block["transactions"] == ["0x" + keccak(sign(nonce=6)).hex()] * 3
    done, failed, reverted = block["calls"]
    assert (done["status"], done["returnData"], done["maxUsedGas"]) == ("0x1", "0x09", "0x55f0")
    assert [log["logIndex"] for log in done["logs"] + failed["logs"]] == [
        "0x0",
        "0x1",
        "0x2",
        "0x3",
    ]
    assert failed["error"] == {"code": -32015, "message": "vm execution error: out of gas"}
    assert reverted["error"] == {"code": 3, "message": "execution reverted", "data": "0x09"}


def test_whole_transactions_have_the_sender_that_the_call_names(
    door: Door, cluster: MemoryCluster
) -> None:
    cluster.simulated = [simulated(cluster, "")]
    (block,) = door.request("eth_simulateV1", PAYLOAD | {"returnFullTransactions": True})
    (transaction,) = block["transactions"]
    assert transaction["from"] == "0x" + TOKEN.hex()
    assert transaction["blockHash"] == block["hash"]


def test_a_refusal_keeps_its_code(door: Door, cluster: MemoryCluster) -> None:
    async def refuse(*_: object) -> None:
        raise SimulationRefused(-38010, "nonce too low")

    cluster.simulate = refuse  # type: ignore[assignment,method-assign]
    refusal = {"code": -38010, "message": "nonce too low"}
    assert door.refusal("eth_simulateV1", PAYLOAD) == refusal


def test_a_call_for_another_chain_is_refused(door: Door) -> None:
    elsewhere = {"blockStateCalls": [{"calls": [CALL | {"chainId": "0x1"}]}]}
    words = f"chainId does not match node's (have=1, want={CHAIN_ID})"
    assert door.refusal("eth_simulateV1", elsewhere)["message"] == words
