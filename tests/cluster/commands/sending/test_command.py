"""`send` exits with 0 once its transaction has succeeded, whatever else the node refuses."""

import pytest
from click.testing import CliRunner

from cluster.access.rpc_client import RpcClient
from cluster.commands.sending import command
from quarkparsec.errors import Rejected, Unavailable

RECEIPT = {
    "transactionHash": "0x" + "11" * 32,
    "status": "0x1",
    "blockNumber": "0x5",
    "gasUsed": "0x5208",
    "effectiveGasPrice": "0x1",
    "contractAddress": None,
}


@pytest.mark.parametrize("order", ["--data 0x00", f"--to 0x{'22' * 20}"])
@pytest.mark.parametrize("chain_id", [4711, 2**40])
def test_a_node_without_qp_and_with_hiccups_gives_a_receipt(monkeypatch, order, chain_id):
    sent, hiccups = [], [Rejected("too many requests"), Unavailable("no master leads")]

    async def call(_, method, *params):
        if method.startswith("qp_"):
            raise Rejected(f"the method {method} does not exist")
        if method == "eth_sendRawTransaction":
            sent.append(params)
        if method == "eth_getTransactionReceipt" and hiccups:
            raise hiccups.pop()
        answers = {
            "eth_chainId": hex(chain_id),
            "eth_getBlockByNumber": {"baseFeePerGas": "0x1"},
            "eth_getTransactionReceipt": RECEIPT,
        }
        return answers.get(method, "0x10000")

    monkeypatch.setattr(RpcClient, "call", call)
    line = f"--url http://127.0.0.1:1 --devnet-account 0 {order}"
    result = CliRunner().invoke(command.main, line.split())
    assert (result.exit_code, len(sent)) == (0, 1), result.output
    assert "succeeded" in result.output
