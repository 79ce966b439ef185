"""A valid request for every method, requests about what doesn't exist, and requests that must be refused.

Where clients disagree about how an argument is written, each way has an example.
"""

from base64 import b64encode
from typing import Any, Final, NamedTuple

from quarkparsec.chain.rules import RuleChange
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.rpc_error import (
    INVALID_PARAMS,
    METHOD_NOT_FOUND,
    REVERTED,
    SERVER_ERROR,
)
from quarkparsec.network.tenure_exchange import pack_succession
from tests.simulation.clusters.forger import Epoch, signed
from tests.simulation.clusters.node import address_of
from tests.system.clients.scene import FEES, SOMEBODY, TRANSFER, Scene

NOTHING: Final = "0x" + "de" * 32
"""The hash of no block and no transaction."""
FAR: Final = "0x7fffffff"
"""A block that doesn't exist yet."""
SLOT: Final = "0x" + "00" * 32


class Example(NamedTuple):
    """A request."""

    method: str
    params: tuple[Any, ...] = ()


def _all(method: str, *each: tuple[Any, ...]) -> list[Example]:
    return [Example(method, params) for params in each]


def _handover_of_another_chain() -> str:
    root = Epoch(1).with_fields(upcoming=(RuleChange(2, producer=address_of("B")),))
    return b64encode(pack_succession(signed(root, ()))).decode()


def answered(scene: Scene) -> list[Example]:
    """Requests whose result isn't null."""
    return [
        *_chain(scene),
        *_blocks(scene),
        *_state(scene),
        *_execution(scene),
        *_news(scene),
        *_cluster(scene),
        *_explorers(scene),
    ]


FOLLOWED_BY: Final = {"eth_subscribe": "eth_unsubscribe", "qp_subscribe": "qp_unsubscribe"}
"""Methods that take what another one has returned."""


def _chain(scene: Scene) -> list[Example]:
    names = [
        *["eth_chainId", "eth_blockNumber", "eth_syncing", "eth_accounts", "eth_coinbase"],
        *["eth_gasPrice", "eth_maxPriorityFeePerGas", "eth_baseFee", "eth_blobBaseFee"],
        *["net_version", "net_listening", "net_peerCount", "web3_clientVersion"],
        *["rpc_modules", "rpc.discover", "eth_config", "eth_capabilities"],
        *["txpool_status", "txpool_content", "txpool_inspect"],
    ]
    return [
        *map(Example, names),
        Example("web3_sha3", ("0x68656c6c6f",)),
        *_all(
            "eth_feeHistory", ("0x2", "latest", [10, 50.5]), ("0x2", "latest", []), (2, "latest")
        ),
        *_all("eth_sendRawTransaction", (scene.signed(**FEES),)),
        *_all("txpool_contentFrom", (scene.account,)),
        *_all("eth_sendRawTransactionSync", (scene.signed(ahead=1, **FEES),)),
    ]


def _blocks(scene: Scene) -> list[Example]:
    number, block_hash = scene.last["blockNumber"], scene.last["blockHash"]
    index, transaction_hash = scene.last["transactionIndex"], scene.last["transactionHash"]
    tags = ("latest", "earliest", "pending", "safe", "finalized", number)
    hashes = [(receipt["transactionHash"],) for receipt in scene.receipts.values()]
    return [
        *_all("eth_getBlockByNumber", *[(tag, full) for tag in tags for full in (False, True)]),
        *_all("eth_getBlockByHash", (block_hash, False), (block_hash, True)),
        *_all("eth_getBlockReceipts", (number,), (block_hash,), ({"blockHash": block_hash},)),
        *_all("eth_getBlockTransactionCountByNumber", (number,), ("latest",)),
        *_all("eth_getBlockTransactionCountByHash", (block_hash,)),
        *_all("eth_getUncleCountByBlockNumber", (number,)),
        *_all("eth_getUncleCountByBlockHash", (block_hash,)),
        *_all("eth_getTransactionByHash", *hashes),
        *_all("eth_getTransactionReceipt", *hashes),
        *_all("eth_getTransactionByBlockNumberAndIndex", (number, index)),
        *_all("eth_getTransactionByBlockHashAndIndex", (block_hash, index)),
        *_all("eth_getRawTransactionByHash", (transaction_hash,)),
        *_all("eth_getRawTransactionByBlockNumberAndIndex", (number, index)),
        *_all("eth_getRawTransactionByBlockHashAndIndex", (block_hash, index)),
        *_all("debug_getRawHeader", (number,)),
        *_all("debug_getRawBlock", (number,)),
        *_all("debug_getRawReceipts", (number,)),
        *_all("debug_getRawTransaction", (transaction_hash,)),
    ]


def _state(scene: Scene) -> list[Example]:
    token, account, block_hash = scene.token, scene.account, scene.last["blockHash"]
    number = scene.last["blockNumber"]
    blocks = ("latest", "pending", number, {"blockHash": block_hash}, {"blockNumber": number})
    topics = [[TRANSFER, NOTHING], None]
    return [
        *_all(
            "eth_getBalance", (account,), (account, None), *[(account, each) for each in blocks]
        ),
        *_all("eth_getTransactionCount", (account, "latest"), (account, "pending")),
        *_all("eth_getCode", (token, "latest"), (SOMEBODY, "latest")),
        *_all("eth_getStorageAt", (token, "0x2", "latest"), (token, SLOT, "latest")),
        *_all("eth_getStorageValues", ({token: [SLOT, "0x2"], account: [SLOT]}, "latest")),
        *_all("eth_getProof", (token, [SLOT, "0x0"], "latest"), (SOMEBODY, [], "latest")),
        *_all(
            "eth_getLogs",
            ({"fromBlock": number, "toBlock": number},),
            ({"blockHash": block_hash},),
            ({"fromBlock": "earliest", "address": token, "topics": [TRANSFER]},),
            ({"fromBlock": "0x0", "address": [token, SOMEBODY], "topics": topics},),
        ),
    ]


def _execution(scene: Scene) -> list[Example]:
    call = {"from": scene.account, "to": scene.token}
    data, also = {**call, "data": scene.transfer}, {**call, "input": scene.transfer}
    payment = {"from": scene.account, "to": SOMEBODY, "value": "0x1"}
    at = {"blockNumber": scene.last["blockNumber"]}
    rich = {SOMEBODY: {"balance": "0x1", "stateDiff": {SLOT: SLOT}}}
    later = {"number": FAR, "time": FAR, "baseFeePerGas": "0x1"}
    block = {"stateOverrides": rich, "blockOverrides": {"time": FAR}, "calls": [also, payment]}
    simulation = {"blockStateCalls": [block], "returnFullTransactions": True}
    return [
        *_all("eth_call", (data,), (also, "latest"), ({**data, **also}, "pending"), (data, at)),
        *_all("eth_call", (data, "latest", rich), (data, "latest", {}, later)),
        *_all("eth_estimateGas", (data,), (payment, "latest"), (data, "latest", rich)),
        *_all("eth_fillTransaction", (payment,), ({**payment, "type": "0x0"},)),
        *_all("eth_createAccessList", (data,), (payment, "latest")),
        *_all(
            "eth_simulateV1", ({"blockStateCalls": [{"calls": [data]}]}, "latest"), (simulation,)
        ),
    ]


def _news(scene: Scene) -> list[Example]:
    filters = [(each,) for each in scene.filters]
    return [
        *_all("eth_newFilter", ({"address": scene.token, "fromBlock": "0x0"},)),
        *_all("eth_newBlockFilter", ()),
        *_all("eth_newPendingTransactionFilter", (), (True,)),
        *_all("eth_getFilterChanges", *filters),
        *_all("eth_getFilterLogs", *filters[:1]),
        *_all("eth_uninstallFilter", *filters, ("0x1234567",)),
        *_all("eth_subscribe", ("newHeads",), ("logs", {"topics": [TRANSFER]})),
        *_all("eth_subscribe", ("newPendingTransactions", True), ("syncing",)),
        *_all("qp_subscribe", ("cluster",), ("transaction", NOTHING)),
    ]


def _cluster(scene: Scene) -> list[Example]:
    key = keccak(scene.account.encode())[:4].hex()
    address, transaction_hash = scene.account + key, scene.last["transactionHash"]
    return [
        Example("qp_getCluster"),
        Example("qp_getIndexStatus"),
        Example("qp_getLoad"),
        *_all("qp_getRules", (), ("earliest",), ("pending",)),
        *_all("qp_getAddress", (scene.token,), (scene.account,)),
        *_all("qp_getSpreading", (scene.token,)),
        *_all("qp_getBalance", (address,), (address, "latest")),
        *_all("qp_getTransactionCount", (address, "latest"), (address, "pending")),
        *_all("qp_chooseKey", ("random",), ("recipient", scene.token), ("network",)),
        *_all("qp_getShardBlock", (scene.shard_id, scene.last["blockNumber"])),
        *_all("qp_getLogsByFingerprint", (scene.fingerprint, scene.shard_id)),
        *_all("qp_getTicket", (transaction_hash,)),
        *_all("qp_getTransactionStatus", (transaction_hash,)),
        *_all("qp_sendRawTransaction", (scene.signed(ahead=2, **FEES),)),
        *_all("qp_getSignedBlocks", ("0x1", "0x2")),
        *_all("qp_getSignedRoot", ("0x1",)),
        *_all("qp_getProducers", (), ("0x1",)),
        *_all("qp_getTenure", (), ("0x" + "11" * 32,)),
        *_all("qp_showSuccession", (_handover_of_another_chain(),)),
        *_all("qp_getRootBlock", (), ("0x1",)),
        *_all("qp_getMemberChanges", ()),
        *_all("qp_exchangeAttestations", ("0x0", [])),
        *_all("qp_exchangeLandmarkSignatures", ([],)),
        *_all("qp_getLandmarks", ("0x0", "0x0")),
        *_all("qp_getState", (scene.last["blockNumber"], scene.shard_id)),
        *_all("qp_getArrivals", ({},)),
    ]


def _explorers(scene: Scene) -> list[Example]:
    number, block_hash = scene.last["blockNumber"], scene.last["blockHash"]
    sent, height = scene.last["transactionHash"], int(number, 16)
    calls = {"tracer": "callTracer", "timeout": "5s"}
    call = {"from": scene.account, "to": scene.token, "data": scene.transfer}
    return [
        *_all("debug_traceTransaction", (sent,), (sent, calls)),
        *_all("debug_traceCall", (call, "latest", calls)),
        *_all("debug_traceBlockByNumber", (number, calls)),
        *_all("debug_traceBlockByHash", (block_hash, calls)),
        *_all(
            "debug_storageRangeAt",
            (block_hash, 0, scene.token, "0x", 1),
            (number, sent, scene.token, "0x" + "00" * 32, 100),
        ),
        *_all("trace_transaction", (sent,)),
        *_all("trace_block", (number,)),
        *_all("trace_filter", ({"fromBlock": number, "toAddress": [scene.token]},)),
        *_all("trace_replayTransaction", (sent, []), (sent, ["trace", "stateDiff", "vmTrace"])),
        *_all("trace_call", (call, ["trace"]), (call, ["stateDiff", "vmTrace"], "latest")),
        *_all("trace_replayBlockTransactions", (number, ["trace"])),
        *_all("ots_getApiLevel", ()),
        *_all("ots_hasCode", (scene.token, "latest"), (scene.token, height)),
        *_all("ots_traceTransaction", (sent,)),
        *_all("ots_getInternalOperations", (sent,)),
        *_all("ots_getTransactionError", (sent,)),
        *_all("ots_getBlockDetails", (height,)),
        *_all("ots_getBlockDetailsByHash", (block_hash,)),
        *_all("ots_getBlockTransactions", (height, 0, 25)),
        *_all("ots_searchTransactionsBefore", (scene.account, 0, 25)),
        *_all("ots_searchTransactionsAfter", (scene.token, 0, 25)),
        *_all("ots_getTransactionBySenderAndNonce", (scene.account, 0)),
        *_all("ots_getContractCreator", (scene.token,)),
        *_all("erigon_getHeaderByNumber", ("latest",), (height,)),
    ]


def missing(scene: Scene) -> list[Example]:
    """Requests about what doesn't exist. Their result is null."""
    number, block_hash = scene.last["blockNumber"], scene.last["blockHash"]
    return [
        *_all("qp_getCertificate", (), ("0x1",)),
        *_all("qp_getCertifiedLandmarks", ("0x1", "0x0")),
        *_all("eth_getBlockByHash", (NOTHING, False)),
        *_all("eth_getBlockByNumber", (FAR, True)),
        *_all("eth_getBlockReceipts", (FAR,), (NOTHING,)),
        *_all("eth_getBlockTransactionCountByHash", (NOTHING,)),
        *_all("eth_getTransactionByHash", (NOTHING,)),
        *_all("eth_getTransactionReceipt", (NOTHING,)),
        *_all("eth_getTransactionByBlockNumberAndIndex", (number, "0x7f")),
        *_all("eth_getUncleByBlockNumberAndIndex", (number, "0x0")),
        *_all("eth_getUncleByBlockHashAndIndex", (block_hash, "0x0")),
        *_all("qp_getTransactionStatus", (NOTHING,)),
        *_all("qp_getTicket", (NOTHING,)),
        *_all("eth_getRawTransactionByHash", (NOTHING,)),
        *_all("trace_replayTransaction", (NOTHING, ["trace"])),
    ]


def refused(scene: Scene) -> list[tuple[int, str, Example]]:
    """Requests that must fail, with the code and a part of the message that geth gives, and libraries look for."""
    too_much = "0xa9059cbb" + "00" * 12 + SOMEBODY[2:] + "ff" * 32
    overdraft = {"from": scene.account, "to": scene.token, "data": too_much}
    poor, account = keccak(b"poor"), scene.account
    both = {"fromBlock": "0x1", "blockHash": NOTHING}
    send = "eth_sendRawTransaction"
    return [
        (METHOD_NOT_FOUND, "does not exist/is not available", Example("eth_noSuchMethod")),
        (METHOD_NOT_FOUND, "does not exist", Example("eth_sign", (account, "0x00"))),
        (INVALID_PARAMS, "missing value for required argument 0", Example("eth_getBalance")),
        (INVALID_PARAMS, "want 40", Example("eth_getBalance", ("0x12", "latest"))),
        (INVALID_PARAMS, "0x prefix", Example("eth_getBalance", (account, "newest"))),
        (INVALID_PARAMS, "true or false", Example("eth_getBlockByNumber", ("latest", "yes"))),
        (INVALID_PARAMS, "cannot specify both", Example("eth_getLogs", (both,))),
        (SERVER_ERROR, "header not found", Example("eth_getBalance", (account, FAR))),
        (REVERTED, "execution reverted", Example("eth_call", (overdraft, "latest"))),
        (REVERTED, "execution reverted", Example("eth_estimateGas", (overdraft,))),
        (SERVER_ERROR, "filter not found", Example("eth_getFilterChanges", ("0xdeadbeef",))),
        (SERVER_ERROR, "", Example(send, ("0x1234",))),
        (SERVER_ERROR, "nonce too low", Example(send, (scene.signed(ahead=-1, **FEES),))),
        (SERVER_ERROR, "chain", Example(send, (scene.signed(chainId=1, **FEES),))),
        (SERVER_ERROR, "insufficient funds", Example(send, (scene.signed(key=poor, **FEES),))),
        (
            SERVER_ERROR,
            "intrinsic gas too low",
            Example(send, (scene.signed(gas=20_000, **FEES),)),
        ),
    ]
