"""A chain goes from Cancun to Osaka. Contracts on every shard, and clients, see its headers and its history."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest

from quarkparsec.state.history_contract import HISTORY_ADDRESS, HISTORY_CODE
from tests.cluster.devnet import DEVNET
from tests.patience import wait_for
from tests.runners.assembler import assemble
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

HISTORY: Final = "0x" + HISTORY_ADDRESS.hex()
RING: Final = 8191
ASKER: Final = assemble(
    f"0 CALLDATALOAD NUMBER SUB 0 MSTORE 32 0 32 0 {int(HISTORY, 16)} GAS STATICCALL "
    "32 0 LOG1 32 0 RETURN"
)
"""Logs and returns the hash of the block that lies so far back."""
ASKERS: Final = [f"0x{shard:040x}" for shard in range(0x2000, 0x2004)]
HEADER_FIELDS: Final = {
    "NUMBER": "number",
    "TIMESTAMP": "timestamp",
    "COINBASE": "miner",
    "PREVRANDAO": "mixHash",
    "GASLIMIT": "gasLimit",
    "BASEFEE": "baseFeePerGas",
    "1 NUMBER SUB BLOCKHASH": "parentHash",
}
WITNESS: Final = "0x" + "77" * 20
"""Logs what it sees of its header."""
BLS_ADD, P256 = f"0x{0x0B:040x}", f"0x{0x100:040x}"


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[RunningCluster]:
    genesis = json.loads(DEVNET.read_bytes()) | {"fork": "cancun", "shard_count": 2}
    witness = assemble(" ".join(f"{each} 0 0 LOG1" for each in HEADER_FIELDS))
    for at, code in (dict.fromkeys(ASKERS, ASKER) | {WITNESS: witness}).items():
        genesis["alloc"][at] = {"code": "0x" + code.hex(), "balance": "0x0"}
    path = tmp_path / "genesis.json"
    path.write_text(json.dumps(genesis))
    with RunningCluster(tmp_path / "data", "--dev", "--genesis", str(path)) as running:
        yield running


def word(number: int) -> str:
    return f"0x{number:064x}"


def head(cluster: RunningCluster) -> int:
    return int(cluster.rpc("eth_blockNumber"), 16)


def hash_of(cluster: RunningCluster, number: int) -> str:
    return cluster.rpc("eth_getBlockByNumber", hex(number), False)["hash"]


def submit(cluster: RunningCluster, to: str, **fields: Any) -> str:
    return cluster.rpc("eth_sendTransaction", {"to": to, "gas": "0x493e0", **fields})


def receipt_of(cluster: RunningCluster, sent: str) -> Any:
    wait_for(lambda: cluster.rpc("eth_getTransactionReceipt", sent), "no receipt")
    return cluster.rpc("eth_getTransactionReceipt", sent)


def send(cluster: RunningCluster, to: str, **fields: Any) -> Any:
    return receipt_of(cluster, submit(cluster, to, **fields))


def account(cluster: RunningCluster, block: str) -> tuple[str, ...]:
    methods = "eth_getCode", "eth_getTransactionCount", "eth_getBalance"
    return tuple(cluster.rpc(method, HISTORY, block) for method in methods)


def check_blocks(cluster: RunningCluster, back: int) -> None:
    """Every shard knows the block that lies so far back, and a contract sees its own header."""
    for asker in ASKERS:
        receipt = send(cluster, asker, data=word(back))
        number = int(receipt["blockNumber"], 16)
        expected = hash_of(cluster, number - back)
        assert receipt["logs"][0]["data"] == expected
        assert cluster.rpc("eth_call", {"to": asker, "data": word(back)}, hex(number)) == expected
        slot = hex((number - back) % RING)
        assert cluster.rpc("eth_getStorageAt", HISTORY, slot, hex(number)) == expected
    options = {"tracer": "prestateTracer"}
    seen = cluster.rpc("debug_traceTransaction", receipt["transactionHash"], options)[HISTORY]
    assert (seen["nonce"], seen["code"]) == (1, "0x" + HISTORY_CODE.hex())
    assert seen["storage"] == {word(int(slot, 16)): expected}
    receipt = send(cluster, WITNESS)
    header = cluster.rpc("eth_getBlockByNumber", receipt["blockNumber"], False)
    shown = [int(header[field], 16) for field in HEADER_FIELDS.values()]
    assert [int(log["topics"][0], 16) for log in receipt["logs"]] == shown


def change_fork(cluster: RunningCluster, fork: str, *targets: str) -> tuple[int, list[Any]]:
    """The fork's first block, and the receipts of payments from each shard that have waited for it in the pools."""
    payments = [(to, sender) for to in targets for sender in cluster.rpc("eth_accounts")[:4]]
    nonces = {s: int(cluster.rpc("eth_getTransactionCount", s, "latest"), 16) for _, s in payments}
    waiting, gaps = [], dict(nonces)
    for to, sender in payments:
        nonces[sender] += 1
        fields = {"from": sender, "nonce": hex(nonces[sender]), "value": "0x1"}
        waiting.append(submit(cluster, to, **fields))
    since = head(cluster) + 5
    Operator(cluster).request("admin_changeRules", {"fork": fork, "atBlock": hex(since)})
    cluster.rpc("hardhat_mine", "0x6")
    for sender, nonce in gaps.items():
        send(cluster, sender, **{"from": sender, "nonce": hex(nonce)})
    return since, [receipt_of(cluster, each) for each in waiting]


def check_calls(cluster: RunningCluster) -> None:
    """Calls can assume other contents, and simulated blocks write their parents' hashes."""
    number = head(cluster)
    call = {"to": HISTORY, "data": word(number - 1)}
    assert cluster.rpc("eth_call", call, "latest") == hash_of(cluster, number - 1)
    assumed = {HISTORY: {"stateDiff": {word((number - 1) % RING): word(7)}}}
    assert cluster.rpc("eth_call", call, "latest", assumed) == word(7)
    assert cluster.rpc("eth_call", call, "latest", {HISTORY: {"state": {}}}) == word(0)
    assert cluster.rpc("eth_call", call, "latest", {HISTORY: {"code": "0x"}}) == "0x"
    assert int(cluster.rpc("eth_estimateGas", call), 16) > 23_100
    blocks = [{"calls": [{"to": ASKERS[0], "data": word(1)}]}] * 2
    first, second = cluster.rpc("eth_simulateV1", {"blockStateCalls": blocks}, "latest")
    answers = [block["calls"][0]["returnData"] for block in (first, second)]
    assert answers == [hash_of(cluster, number), first["hash"]]


def test_the_history_outlasts_forks_jumps_and_a_split(cluster: RunningCluster) -> None:
    for each in (HISTORY, BLS_ADD, P256):
        assert send(cluster, each, value="0x5")["gasUsed"] == hex(21_000)
    clz = {"data": "0x60011e60005260206000f3"}
    with pytest.raises(RuntimeError, match="invalid opcode"):
        cluster.rpc("eth_call", clz, "latest")

    since, receipts = change_fork(cluster, "prague", HISTORY, BLS_ADD)
    assert {each["status"] for each in receipts} == {"0x0"}
    assert account(cluster, hex(since - 2)) == ("0x", "0x0", "0x5")
    for block in (hex(since - 1), hex(since), "latest", "pending"):
        assert account(cluster, block) == ("0x" + HISTORY_CODE.hex(), "0x1", "0x5")
    slots = [
        cluster.rpc("eth_getStorageAt", HISTORY, hex(since - i), hex(since)) for i in range(3)
    ]
    assert slots == [word(0), hash_of(cluster, since - 1), word(0)]
    assert send(cluster, HISTORY, data=word(since), value="0x2")["status"] == "0x1"
    with pytest.raises(RuntimeError, match="only the balance"):
        cluster.rpc("anvil_setCode", HISTORY, "0x00")

    _, receipts = change_fork(cluster, "osaka", P256)
    assert {each["gasUsed"] for each in receipts} == {hex(21_000 + 6_900)}
    balances = [cluster.rpc("eth_getBalance", each, "latest") for each in (HISTORY, BLS_ADD, P256)]
    assert balances == ["0x7", "0x5", "0x9"]
    assert cluster.rpc("eth_call", clz, "latest") == word(255)
    check_calls(cluster)

    cluster.rpc("hardhat_mine", hex(RING))
    snapshot = cluster.rpc("evm_snapshot")
    cluster.rpc("hardhat_mine", hex(300))
    check_blocks(cluster, RING)
    assert cluster.rpc("evm_revert", snapshot) is True
    check_blocks(cluster, RING)
    operator = Operator(cluster)
    operator.reshard(4)
    operator.wait_until_swept()
    holders = operator.holders()
    operator.move(3, next(each for each in holders if each != holders[3]))
    assert operator.holders()[3] != holders[3]
    check_blocks(cluster, RING)
    code, said = operator.run_script("audit", "--all")
    assert code == 0, said
