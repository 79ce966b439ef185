"""Every answer matches its schema in execution-apis, without additional fields if the schema forbids them."""

import pytest

from tests.jsonrpc import execution_apis
from tests.jsonrpc.accounts import ALICE, TOKEN, TRANSFER, sign

ADDRESS = ALICE.address
CALL = {"from": ADDRESS, "to": "0x" + TOKEN.hex(), "input": "0x70a08231"}
TOPIC = "0x" + TRANSFER.hex()

SHAPES: list[tuple[str, tuple[object, ...]]] = [
    ("eth_chainId", ()),
    ("eth_syncing", ()),
    ("eth_coinbase", ()),
    ("eth_accounts", ()),
    ("eth_blockNumber", ()),
    ("eth_gasPrice", ()),
    ("eth_maxPriorityFeePerGas", ()),
    ("eth_baseFee", ()),
    ("eth_blobBaseFee", ()),
    ("eth_feeHistory", ("0x2", "latest", [10, 50.5, 90])),
    ("eth_feeHistory", ("0x2", "latest", [])),
    ("eth_feeHistory", ("0x0", "latest", [])),
    ("eth_getBalance", (ADDRESS, "latest")),
    ("eth_getBalance", (ADDRESS,)),
    ("eth_getTransactionCount", (ADDRESS, "pending")),
    ("eth_getCode", (CALL["to"], "latest")),
    ("eth_getStorageAt", (CALL["to"], "0x2", "latest")),
    ("eth_getProof", (CALL["to"], ["0x2", "0x" + "00" * 32], "latest")),
    ("eth_getProof", ("0x" + "99" * 20, [], "latest")),
    ("eth_call", (CALL, "latest")),
    ("eth_estimateGas", (CALL,)),
    ("eth_createAccessList", (CALL, "latest")),
    ("eth_getStorageValues", ({CALL["to"]: ["0x2"]}, "latest")),
    ("eth_config", ()),
    ("eth_capabilities", ()),
    ("eth_sendRawTransaction", ("0x" + sign(nonce=6).hex(),)),
    ("eth_getLogs", ({"fromBlock": "earliest", "topics": [TOPIC]},)),
    *[
        ("eth_getBlockByNumber", (tag, full))
        for tag in ("latest", "earliest", "pending", "safe", "finalized", "0x1", "0x7f")
        for full in (False, True)
    ],
    *[("eth_getBlockReceipts", (which,)) for which in ("latest", "earliest", "0x1", "0x7f")],
    ("eth_getBlockTransactionCountByNumber", ("0x1",)),
    *[
        ("eth_getTransactionByBlockNumberAndIndex", ("0x1", index))
        for index in ("0x0", "0x1", "0x2", "0x3")
    ],
    *[
        (f"debug_getRaw{what}", (which,))
        for what in ("Header", "Block", "Receipts")
        for which in ("latest", "0x1")
    ],
]

ADDED = {
    "eth_getProof": {
        *("blockNumber", "blockHash", "shardCount", "shardCountProof"),
        *("shardId", "shardProof", "shardHeader", "home"),
    },
    "eth_getTransactionReceipt": {"revertReason"},
    "eth_getBlockReceipts": {"revertReason"},
}
"""The only fields that the schemas forbid, and the node adds on purpose: see proofs.md and calls.md in
docs/reference."""


def without_added(method: str, result: object) -> object:
    if isinstance(result, list):
        return [without_added(method, item) for item in result]
    if isinstance(result, dict):
        return {name: value for name, value in result.items() if name not in ADDED.get(method, ())}
    return result


@pytest.mark.slow
@execution_apis.needed
@pytest.mark.parametrize(("method", "params"), SHAPES)
def test_results_have_the_published_shape(door, method: str, params: tuple[object, ...]) -> None:
    result = without_added(method, door.request(method, *params))
    assert execution_apis.complaint(method, result) is None


@execution_apis.needed
def test_what_is_found_by_hash_has_the_published_shape(door) -> None:
    for block_number in ("0x0", "0x1", "0x2"):
        block = door.request("eth_getBlockByNumber", block_number, False)
        by_hash = {
            "eth_getBlockByHash": (block["hash"], True),
            "eth_getBlockTransactionCountByHash": (block["hash"],),
            "eth_getTransactionByBlockHashAndIndex": (block["hash"], "0x0"),
        }
        for method, params in by_hash.items():
            assert execution_apis.complaint(method, door.request(method, *params)) is None
        for transaction_hash in block["transactions"]:
            for method in ("eth_getTransactionByHash", "eth_getTransactionReceipt"):
                result = without_added(method, door.request(method, transaction_hash))
                assert result is not None
                assert execution_apis.complaint(method, result) is None


@execution_apis.needed
def test_the_checker_sees_a_missing_field_and_one_too_many(door) -> None:
    block = door.request("eth_getBlockByNumber", "0x1", False)
    receipt = door.request("eth_getTransactionReceipt", block["transactions"][0])
    check = execution_apis.complaint
    assert check("eth_getTransactionReceipt", receipt | {"shardId": "0x1"}) is not None
    del block["mixHash"]
    assert check("eth_getBlockByNumber", block) is not None
