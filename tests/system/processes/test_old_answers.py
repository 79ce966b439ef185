"""Every answer about an old block stays the same through splits, sweeps, a move, failovers and a restore."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import pytest
import requests

from cluster.commands.backups.backup import back_up
from quarkparsec.chain.creation import create_address
from quarkparsec.chain.signer import Unsigned, sign_native
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.types import ShardKey, home_key
from tests.cluster.commands.backups.restoring import restored
from tests.patience import wait_for
from tests.runners.assembler import assemble, deploying
from tests.system.processes.crowd import ACCOUNTS
from tests.system.processes.failover import leader, replace_leader
from tests.system.processes.json_rpc import BATCH_MAX, UNAVAILABLE, Query
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import recipient, somebody, spelled
from tests.system.processes.web3_wallets import FEES, GAS_PRICE, send

pytestmark = pytest.mark.processes

KEY: Final = ShardKey(0xABCDEF0C)
"""A key of shard 0, which each of two splits takes away from its shard."""
COUNTER: Final = deploying(assemble("0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE 32 0 LOG0 32 0 RETURN"))
REGISTER: Final = assemble("42 0 SSTORE") + assemble("0x5f545f5260205ff3 0 MSTORE 8 24 RETURN")
"""Stores 42 once, and returns it ever after."""

NOT_ABOUT_OLD_BLOCKS: Final = {
    "changes something": "eth_sendRawTransaction eth_sendRawTransactionSync qp_sendRawTransaction",
    "is about news": """eth_newFilter eth_newBlockFilter eth_newPendingTransactionFilter eth_getFilterChanges
        eth_uninstallFilter eth_subscribe eth_unsubscribe qp_subscribe qp_unsubscribe qp_getArrivals""",
    "is for followers, which check it against the blocks": """qp_getSignedBlocks qp_getSignedRoot qp_getProducers
        qp_getLandmarks qp_getState qp_getTenure qp_showSuccession qp_getRootBlock qp_getCertificate
        qp_getMemberChanges qp_exchangeAttestations qp_exchangeLandmarkSignatures qp_getCertifiedLandmarks""",
    "is eth_getLogs with a filter that only one cluster has": "eth_getFilterLogs",
    "is about the pool": "txpool_status txpool_content txpool_contentFrom txpool_inspect",
    "is about the latest block": """eth_blockNumber eth_capabilities eth_gasPrice eth_maxPriorityFeePerGas
        eth_baseFee eth_blobBaseFee eth_fillTransaction qp_getSpreading""",
    "is about the present shards": """qp_getCluster qp_getIndexStatus qp_getLoad qp_getAddress qp_chooseKey
        net_peerCount""",
    "reads no block": """eth_chainId eth_syncing eth_accounts eth_coinbase eth_config ots_getApiLevel net_version
        net_listening web3_clientVersion web3_sha3 rpc_modules rpc.discover""",
}


def about_transaction(receipt: Any) -> Iterator[Query]:
    known, index = receipt["transactionHash"], receipt["transactionIndex"]
    plain = """eth_getTransactionByHash eth_getTransactionReceipt trace_transaction ots_traceTransaction
        ots_getInternalOperations ots_getTransactionError qp_getTransactionStatus qp_getTicket
        eth_getRawTransactionByHash debug_getRawTransaction debug_traceTransaction"""
    yield from ((method, [known]) for method in plain.split())
    yield "debug_traceTransaction", [known, {"tracer": "prestateTracer"}]
    yield "trace_replayTransaction", [known, ["trace", "stateDiff", "vmTrace"]]
    yield "eth_getRawTransactionByBlockHashAndIndex", [receipt["blockHash"], index]
    yield "eth_getRawTransactionByBlockNumberAndIndex", [receipt["blockNumber"], index]
    yield "eth_getTransactionByBlockHashAndIndex", [receipt["blockHash"], index]
    yield "eth_getTransactionByBlockNumberAndIndex", [receipt["blockNumber"], index]


def about_block(number: str, known: str) -> Iterator[Query]:
    by_number = """eth_getBlockReceipts eth_getBlockTransactionCountByNumber eth_getUncleCountByBlockNumber
        trace_block ots_getBlockDetails erigon_getHeaderByNumber debug_getRawHeader debug_getRawBlock
        debug_getRawReceipts qp_getRules"""
    by_hash = (
        "eth_getBlockTransactionCountByHash eth_getUncleCountByBlockHash ots_getBlockDetailsByHash"
    )
    yield from ((method, [number]) for method in by_number.split())
    yield from ((method, [known]) for method in by_hash.split())
    yield "eth_getBlockByNumber", [number, True]
    yield "eth_getBlockByHash", [known, True]
    yield "eth_getUncleByBlockNumberAndIndex", [number, "0x0"]
    yield "eth_getUncleByBlockHashAndIndex", [known, "0x0"]
    yield "debug_traceBlockByNumber", [number, {"tracer": "callTracer"}]
    yield "debug_traceBlockByHash", [known, {"tracer": "prestateTracer"}]
    yield "trace_replayBlockTransactions", [number, ["stateDiff"]]
    yield "ots_getBlockTransactions", [number, 0, 10]
    yield "eth_getLogs", [{"fromBlock": "0x0", "toBlock": number}]
    yield "trace_filter", [{"fromBlock": number, "toBlock": number}]
    yield "eth_feeHistory", ["0x2", number, [50]]
    for shard in ("0x0", "0x1"):
        yield "qp_getShardBlock", [shard, number]
        yield "qp_getLogsByFingerprint", [{"epoch": number, "lane": "0x1", "n": "0x0"}, shard]


def about_account(address: str, number: str, sender: str) -> Iterator[Query]:
    for method in ("eth_getBalance", "eth_getTransactionCount", "eth_getCode", "ots_hasCode"):
        yield method, [address, number]
    for method in ("qp_getBalance", "qp_getTransactionCount"):
        yield method, [f"{address}{KEY:08x}", number]
    yield "eth_getStorageAt", [address, "0x0", number]
    yield "eth_getStorageValues", [{address: ["0x" + "00" * 32]}, number]
    yield "debug_storageRangeAt", [number, 0, address, "0x", 10]
    yield "eth_getProof", [address, ["0x0"], number]
    call = {"from": sender, "to": address}
    for method in ("eth_call", "eth_estimateGas", "eth_createAccessList"):
        yield method, [call, number]
    yield "trace_call", [call, ["trace", "stateDiff"], number]
    yield "debug_traceCall", [call, number, {"tracer": "prestateTracer"}]
    yield "eth_simulateV1", [{"blockStateCalls": [{"calls": [call]}]}, number]
    yield "ots_searchTransactionsBefore", [address, int(number, 16), 2]


def make_history(cluster: RunningCluster) -> list[Query]:
    """Fill some blocks. Returns the queries about them."""
    w3, hashes = cluster.web3(), []
    accounts = [one for one in ACCOUNTS if home_key(recipient(one)) % 8 >= 4][:2]
    visitor = somebody("visitor", 1)
    addresses = [visitor.address, *(one.address for one in accounts)]

    def do(sender: Any, **fields: Any) -> Any:
        receipt = send(w3, sender, **fields, **FEES)
        assert receipt["status"] == 1
        hashes.append(receipt["transactionHash"].to_0x_hex())
        return receipt["contractAddress"]

    for one in accounts:
        do(one, to=spelled(create_address(recipient(one), 1)), value=7)
        addresses += [do(one, data=REGISTER), do(one, data=COUNTER)]
        do(one, to=addresses[-2])
        do(accounts[0], to=addresses[-1])
    payer = accounts[0]
    for _ in range(2):  # the second one finds an entry that a sweep deletes without a trace
        nonce = w3.eth.get_transaction_count(payer.address)
        to = recipient(visitor)
        unsigned = Unsigned(20803, nonce, 10**9, GAS_PRICE, 21_000, to, 5)
        raw = sign_native(unsigned, home_key(recipient(payer)), KEY, bytes(payer.key))
        hashes.append(cluster.rpc("eth_sendRawTransaction", "0x" + raw.hex()))
        w3.eth.wait_for_transaction_receipt(hashes[-1], poll_latency=0.01)
    receipts = [cluster.rpc("eth_getTransactionReceipt", each) for each in hashes]
    queries = [one for each in receipts for one in about_transaction(each)]
    for each in (receipts[0], receipts[4], receipts[-1]):
        queries += about_block(each["blockNumber"], each["blockHash"])
    for each in (receipts[0], receipts[-1]):
        for address in addresses:
            queries += about_account(address, each["blockNumber"], ACCOUNTS[1].address)
    return [
        *queries,
        *(("ots_getContractCreator", [each]) for each in addresses[3:]),
        ("ots_getTransactionBySenderAndNonce", [payer.address, 1]),
        ("ots_searchTransactionsAfter", [payer.address, 0, 2]),
    ]


def answers(cluster: RunningCluster, queries: Sequence[Query]) -> list[Any]:
    """The results and errors at the cluster's URL, and then at that of a key."""

    def ask(url: str, part: Sequence[Query]) -> list[Any] | None:
        body: Any = [{"jsonrpc": "2.0", "id": 0, "method": m, "params": p} for m, p in part]
        found = requests.post(url, json=body, timeout=120).json()
        is_passing = any(each.get("error", {}).get("code") == UNAVAILABLE for each in found)
        return None if is_passing else found

    return [
        each
        for url in (cluster.url, f"{cluster.url}/key/{KEY:08x}")
        for at in range(0, len(queries), BATCH_MAX)
        for each in wait_for(
            lambda url=url, at=at: ask(url, queries[at : at + BATCH_MAX]),  # type: ignore[misc]
            "a shard stays away",
        )
    ]


def check(cluster: RunningCluster, queries: list[Query], before: list[Any]) -> None:
    compared = zip(2 * queries, before, answers(cluster, queries), strict=True)
    assert [(query, was, now) for query, was, now in compared if was != now] == []


@pytest.mark.quick
def test_every_method_is_asked_or_has_a_reason_not_to_be() -> None:
    receipt = dict.fromkeys(("transactionHash", "transactionIndex", "blockHash", "blockNumber"))
    some = (*about_transaction(receipt), *about_block("", ""), *about_account("", "0x0", ""))
    searches = (
        "ots_getContractCreator ots_getTransactionBySenderAndNonce ots_searchTransactionsAfter"
    )
    asked = {method for method, _ in some} | set(searches.split())
    excused = set(" ".join(NOT_ABOUT_OLD_BLOCKS.values()).split())
    assert set(METHODS) - asked == excused, (
        "ask it in this file, or list it in NOT_ABOUT_OLD_BLOCKS"
    )


def test_answers_about_old_blocks_never_change(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data", "--replicas", "3") as cluster:
        leader(cluster)
        operator, queries = Operator(cluster), make_history(cluster)
        before = answers(cluster, queries)
        answered = {m for (m, _), each in zip(queries, before, strict=False) if "result" in each}
        assert answered == {method for method, _ in queries}
        operator.reshard(8)
        check(cluster, queries, before)
        operator.wait_until_swept()
        operator.reshard(16)
        operator.wait_until_swept()
        check(cluster, queries, before)
        cluster.kill(operator.holders()[0])
        replace_leader(cluster)
        check(cluster, queries, before)
        path, _ = back_up(cluster.data_dir, tmp_path, 30, lambda _, steps: iter(steps))
    with restored(path, tmp_path / "restored", "--replicas", "1") as cluster:
        leader(cluster)
        operator = Operator(cluster)  # only a slave without a replica copies a shard
        other = next(each for each in ("slave-0", "slave-1") if each != operator.holders()[4])
        assert operator.move(4, other)["stage"] == "done"
        check(cluster, queries, before)


def test_an_old_block_keeps_its_hashes_and_the_balance_of_a_future_contract(
    tmp_path: Path,
) -> None:
    with RunningCluster(tmp_path / "data", "--dev") as cluster:
        w3, creator = cluster.web3(), somebody("creator", 0, contract_shard=1)
        contract = spelled(create_address(recipient(creator), 0))
        send(w3, ACCOUNTS[0], to=creator.address, value=10**18, **FEES)
        paid = send(w3, ACCOUNTS[0], to=contract, value=7, **FEES)["blockNumber"]
        code = assemble("1 NUMBER SUB BLOCKHASH 0 MSTORE 32 0 RETURN")
        created = send(w3, creator, data=assemble("1 BLOCKHASH 0 SSTORE 1 0 RETURN"), **FEES)
        assert w3.eth.get_balance(created["contractAddress"], paid) == 7
        cluster.rpc("anvil_mine", hex(300))
        parent = cluster.rpc("eth_getBlockByNumber", hex(paid - 1), False)["hash"]
        assert cluster.rpc("eth_call", {"data": "0x" + code.hex()}, hex(paid)) == parent
        known = created["transactionHash"].to_0x_hex()
        assert cluster.rpc("debug_traceTransaction", known)["gas"] == created["gasUsed"]


def test_a_user_who_has_stopped_delegating_keeps_the_money_under_a_key(tmp_path: Path) -> None:
    with RunningCluster(tmp_path / "data") as cluster:
        w3, payer, user = cluster.web3(), ACCOUNTS[0], somebody("delegator", 1)
        unsigned = Unsigned(20803, 0, 10**9, GAS_PRICE, 21_000, recipient(user), 5)
        raw = sign_native(unsigned, home_key(recipient(payer)), KEY, bytes(payer.key))
        w3.eth.wait_for_transaction_receipt(w3.eth.send_raw_transaction(raw), poll_latency=0.01)
        for nonce, target in enumerate((payer.address, "0x" + "00" * 20)):
            signed = user.sign_authorization({"chainId": 20803, "address": target, "nonce": nonce})
            send(w3, payer, to=payer.address, gas=200_000, authorizationList=[signed], **FEES)
            assert w3.eth.get_transaction_count(user.address) == nonce + 1
            assert cluster.rpc("qp_getBalance", f"{user.address}{KEY:08x}".lower()) == "0x5"
