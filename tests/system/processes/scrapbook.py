"""Everything that wallets and explorers can ask about a chain up to some block, with the answers."""

from collections.abc import Sequence
from typing import Any, Final

from tests.system.processes.json_rpc import JsonRpc, Query
from tests.system.processes.running_cluster import RunningCluster

DIFFERENCES_SHOWN: Final = 10

SHARDS_EVER: Final = 2
"""The shards that exist in every block of the test."""

SLOTS: Final = ("0x0", "0x1")


class Scrapbook:
    """Queries about the past, whose answers must never change. They are first asked on creation."""

    def __init__(
        self,
        cluster: RunningCluster,
        accounts: Sequence[str],
        contracts: Sequence[str],
        waiting: Sequence[str],
        keys: Sequence[int],
    ) -> None:
        """`waiting` are hashes of transactions in the pools. `keys` are shard keys whose networks are asked, too."""
        self._rpc: Final = JsonRpc(cluster.url)
        self._networks: Final = [JsonRpc(f"{cluster.url}/key/{key:08x}") for key in keys]
        head = int(self._rpc.request("eth_blockNumber"), 16)
        self._state: Final = _state_queries([*accounts, *contracts], range(head + 1))
        self._calls: Final[list[Query]] = [
            ("eth_call", ({"to": contract}, hex(number)))
            for contract in contracts
            for number in (head - 1, head)
        ]
        self._chain: Final = self._chain_queries(head)
        self._pool: Final[list[Query]] = [
            *[("eth_getTransactionByHash", (each,)) for each in waiting],
            *[("eth_getTransactionCount", (each, "pending")) for each in accounts],
            *[("eth_getTransactionCount", (each, "latest")) for each in accounts],
        ]
        self.answers: Final = self.look()

    def look(self, rpc: JsonRpc | None = None) -> dict[str, Any]:
        """Ask all queries. Returns the answers by query."""
        queries = [*self._state, *self._calls, *self._chain, *self._pool]
        answers = dict(
            zip(map(str, queries), (rpc or self._rpc).request_all(queries), strict=True)
        )
        for number, network in enumerate(self._networks):
            seen = network.request_all(self._state)
            answers |= {
                f"network {number}: {query}": answer
                for query, answer in zip(self._state, seen, strict=True)
            }
        return answers

    def check(self, other: RunningCluster | None = None) -> None:
        """All answers are still the same, or the same at another cluster."""
        now = self.look(other and JsonRpc(other.url))
        different = [
            f"{query}: {before} → {now[query]}"
            for query, before in self.answers.items()
            if now[query] != before
        ]
        assert not different, "\n".join(different[:DIFFERENCES_SHOWN])

    def _chain_queries(self, head: int) -> list[Query]:
        numbers = [hex(number) for number in range(head + 1)]
        blocks = self._rpc.request_all(
            [("eth_getBlockByNumber", (each, True)) for each in numbers]
        )
        hashes = [each["hash"] for block in blocks for each in block["transactions"]]
        return [
            *[("eth_getBlockByNumber", (each, True)) for each in numbers],
            *[("eth_getBlockByHash", (block["hash"], True)) for block in blocks],
            *[("eth_getBlockReceipts", (each,)) for each in numbers],
            *[
                (method, (each,))
                for each in hashes
                for method in (
                    "eth_getTransactionByHash",
                    "eth_getTransactionReceipt",
                    "qp_getTicket",
                )
            ],
            *[
                ("qp_getShardBlock", (hex(shard), each))
                for each in numbers
                for shard in range(SHARDS_EVER)
            ],
            ("eth_getLogs", ({"fromBlock": "0x0", "toBlock": hex(head)},)),
            *[("eth_getLogs", ({"blockHash": block["hash"]},)) for block in blocks],
            ("eth_feeHistory", (hex(head), hex(head), [50])),
        ]


def _state_queries(addresses: Sequence[str], numbers: range) -> list[Query]:
    tags = [hex(number) for number in numbers]
    return [
        (method, (address, *extra, tag))
        for address in addresses
        for tag in tags
        for method, extra in (
            ("eth_getBalance", ()),
            ("eth_getTransactionCount", ()),
            ("eth_getCode", ()),
            *(("eth_getStorageAt", (slot,)) for slot in SLOTS),
        )
    ]
