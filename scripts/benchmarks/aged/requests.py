"""A request for every read method, on an aged chain.

Each is sent once for each *sample*, a rare call with its block. Its parameters differ from sample to sample where
they can, so that no cache has the answer. A method that takes a block is asked about the sample's old one.
"""

from typing import Any, Final, NamedTuple

from benchmarks.aged import accounts
from benchmarks.aged.building import rare_blocks
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest import token
from quarkparsec.codec.quantities import data

NOT_READS: Final = frozenset(
    {
        *("eth_sendRawTransaction", "eth_sendRawTransactionSync", "qp_sendRawTransaction"),
        *("eth_subscribe", "eth_unsubscribe", "qp_subscribe", "qp_unsubscribe"),
        "qp_showSuccession",
    }
)

Requests = dict[str, list[Any]]
"""Parameters by the name of a method. After a comma, the name may say what is asked."""

_TOKEN, _RARE_CONTRACT = data(accounts.TOKEN), data(accounts.RARE_CONTRACT)
_RARE_SENDER: Final = data(accounts.RARE_SENDER.recipient)
_MULTICALL: Final = "0xca11bde05977b3631167028862be2a173976ca11"
"""A contract whose code names its sources."""
_PAGE_SIZE: Final = 25

_WITHOUT_PARAMETERS: Final = """
    eth_chainId eth_blockNumber eth_syncing eth_accounts eth_coinbase eth_config eth_capabilities eth_newBlockFilter
    eth_newPendingTransactionFilter eth_gasPrice eth_maxPriorityFeePerGas eth_baseFee eth_blobBaseFee net_version
    net_listening net_peerCount web3_clientVersion qp_getCluster qp_getProducers qp_getTenure ots_getApiLevel
    txpool_status txpool_content txpool_inspect rpc_modules rpc.discover qp_getIndexStatus page_getHistory
    qp_getCertificate qp_getMemberChanges qp_getLoad"""
_BY_NUMBER: Final = """
    eth_getBlockReceipts eth_getBlockTransactionCountByNumber eth_getUncleCountByBlockNumber qp_getRules
    qp_getSignedRoot debug_getRawHeader debug_getRawBlock debug_getRawReceipts trace_block ots_getBlockDetails
    erigon_getHeaderByNumber qp_getRootBlock qp_exchangeAttestations"""
_BY_BLOCK_HASH: Final = """
    eth_getBlockTransactionCountByHash eth_getUncleCountByBlockHash ots_getBlockDetailsByHash"""
_BY_TRANSACTION: Final = """
    eth_getTransactionByHash eth_getTransactionReceipt eth_getRawTransactionByHash qp_getTicket
    qp_getTransactionStatus debug_getRawTransaction debug_traceTransaction trace_transaction ots_traceTransaction
    ots_getInternalOperations ots_getTransactionError web3_sha3"""
_BY_POSITION: Final = """
    eth_getUncleByBlock{}AndIndex eth_getTransactionByBlock{}AndIndex eth_getRawTransactionByBlock{}AndIndex"""


class Sample(NamedTuple):
    """A rare call, and what requests about it need."""

    turn: int
    """The position among the samples, which is also the nonce."""
    block: str
    block_hash: str
    transaction: str
    status: dict[str, Any]
    """The answer of qp_getTransactionStatus."""
    filter_id: str
    """A filter for the rare contract's logs on the whole chain."""


async def find_samples(client: RpcClient, blocks: int) -> list[Sample]:
    """Return the samples of a chain that was built with `blocks` blocks. Raises Rejected, Unavailable."""
    samples = []
    for turn, number in enumerate(rare_blocks(blocks)):
        block = await client.call("eth_getBlockByNumber", hex(number), False)
        _, rare, _ = block["transactions"]
        status = await client.call("qp_getTransactionStatus", rare)
        wanted = {"fromBlock": hex(turn), "address": _RARE_CONTRACT}
        filter_id = await client.call("eth_newFilter", wanted)
        samples.append(Sample(turn, hex(number), block["hash"], rare, status, filter_id))
    return samples


def searches(sample: Sample) -> Requests:
    """Return the requests that search the whole chain."""
    whole = {"fromBlock": hex(sample.turn), "toBlock": "latest"}
    ten = [_topic(accounts.holder(10 * sample.turn + offset)) for offset in range(10)]
    transfer, sender = data(accounts.TRANSFER), _sender(sample)
    return {
        "eth_getLogs, a rare address": [whole | {"address": _RARE_CONTRACT}],
        "eth_getLogs, a rare topic": [
            whole | {"topics": [None, None, _topic(accounts.RARE_HOLDER)]}
        ],
        "eth_getLogs, ten holders": [whole | {"topics": [transfer, None, ten]}],
        "eth_getFilterLogs, a rare address": [sample.filter_id],
        "ots_searchTransactionsBefore, a rare sender": [_RARE_SENDER, 0, _PAGE_SIZE + sample.turn],
        "ots_searchTransactionsBefore, internal calls": [
            _RARE_CONTRACT,
            0,
            _PAGE_SIZE + sample.turn,
        ],
        "ots_searchTransactionsBefore, a busy sender": [sender, 0, _PAGE_SIZE],
        "ots_searchTransactionsAfter, a rare sender": [_RARE_SENDER, sample.turn, _PAGE_SIZE],
        "ots_searchTransactionsAfter, a busy sender": [sender, 0, _PAGE_SIZE],
        "trace_filter, internal calls": [whole | {"toAddress": [_RARE_CONTRACT]}],
    }


def requests(sample: Sample) -> Requests:
    """Return all requests, in the order in which they are sent."""
    return {
        **{name: [] for name in _WITHOUT_PARAMETERS.split()},
        **{name: [sample.transaction] for name in _BY_TRANSACTION.split()},
        **_of_blocks(sample),
        **_of_state(sample),
        **searches(sample),
        "trace_replayTransaction": [sample.transaction, ["trace", "stateDiff"]],
        "ots_getTransactionBySenderAndNonce": [_RARE_SENDER, sample.turn],
        "ots_getContractCreator": [_TOKEN],
        "qp_getLogsByFingerprint": [sample.status["fingerprint"], sample.status["shardId"]],
        "qp_chooseKey": ["random"],
        "qp_getArrivals": [{}],
        "qp_getLandmarks": [0, 0],
        "qp_getCertifiedLandmarks": [0, 0],
        "qp_exchangeLandmarkSignatures": [],
        "txpool_contentFrom": [_sender(sample)],
        "page_getSources": [_MULTICALL],
        "eth_newFilter": [{"address": _RARE_CONTRACT}],
        "eth_getFilterChanges": [sample.filter_id],
        "eth_uninstallFilter": [sample.filter_id],
    }


def method_of(name: str) -> str:
    return name.partition(",")[0]


def _of_blocks(sample: Sample) -> Requests:
    block, block_hash, calls = sample.block, sample.block_hash, {"tracer": "callTracer"}
    return {
        **{name: [block] for name in _BY_NUMBER.split()},
        **{name: [block_hash] for name in _BY_BLOCK_HASH.split()},
        **{name.format("Number"): [block, "0x1"] for name in _BY_POSITION.split()},
        **{name.format("Hash"): [block_hash, "0x1"] for name in _BY_POSITION.split()},
        "eth_getBlockByNumber": [block, True],
        "eth_getBlockByHash": [block_hash, True],
        "eth_feeHistory": ["0x64", block, [50]],
        "eth_getLogs, one block": [{"blockHash": block_hash}],
        "qp_getShardBlock": [sample.status["shardId"], block],
        "qp_getSignedBlocks": [block, 1],
        "debug_traceBlockByNumber": [block, calls],
        "debug_traceBlockByHash": [block_hash, calls],
        "trace_replayBlockTransactions": [block, ["trace"]],
        "ots_getBlockTransactions": [block, 0, _PAGE_SIZE],
    }


def _of_state(sample: Sample) -> Requests:
    block, sender = sample.block, _sender(sample)
    payment = token.transfer_call(accounts.holder(sample.turn), 1)
    call = {"from": sender, "to": _TOKEN, "data": data(payment)}
    return {
        "eth_getBalance": [sender, block],
        "eth_getBalance, latest": [sender, "latest"],
        "eth_getTransactionCount": [sender, block],
        "eth_getCode": [_TOKEN, block],
        "eth_getStorageAt": [_RARE_CONTRACT, "0x0", block],
        "eth_getStorageValues": [{_RARE_CONTRACT: ["0x0"]}, block],
        "eth_getProof, latest": [sender, [], "latest"],
        "eth_call": [call, block],
        "eth_call, latest": [call, "latest"],
        "eth_estimateGas": [call, block],
        "eth_createAccessList": [call, block],
        "eth_fillTransaction": [call],
        "eth_simulateV1": [{"blockStateCalls": [{"calls": [call]}]}, block],
        "qp_getBalance": [sender + sender[-8:], block],
        "qp_getTransactionCount": [sender + sender[-8:], block],
        "qp_getAddress": [sender],
        "qp_getSpreading": [_TOKEN],
        "qp_getState": [block, sample.status["shardId"]],
        "debug_traceCall": [call, block, {"tracer": "callTracer"}],
        "trace_call": [call, ["trace"], block],
        "debug_storageRangeAt": [sample.block_hash, 1, _TOKEN, "0x", 10],
        "ots_hasCode": [_TOKEN, block],
    }


def _sender(sample: Sample) -> str:
    return data(accounts.SENDERS[sample.turn].recipient)


def _topic(recipient: bytes) -> str:
    return data(recipient.rjust(32, b"\0"))
