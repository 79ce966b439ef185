"""A dump of the state brings the accounts, the height and the time to another chain."""

from cluster.testing import start_chain
from tests.jsonrpc.methods.development.asking import (
    FIRST,
    STRANGERS,
    balance,
    height,
    returned,
    send,
    time_of,
)
from tests.system.processes.web3_wallets import counter_code, word


def test_a_dump_is_loaded_into_a_chain_with_other_shards(chain):
    contract = send(chain, data="0x" + counter_code().hex())["contractAddress"]
    send(chain, to=contract, data="0x" + word(42).hex())
    chain.request("evm_mine", 4_000_000_000)
    chain.request("hardhat_setBalance", STRANGERS[1], "0x7")
    with start_chain(shards=1) as other:
        assert other.request("anvil_loadState", chain.request("anvil_dumpState")) is True
        assert (height(other), time_of(other)) == (3, 4_000_000_000)
        assert (returned(other, contract), balance(other, STRANGERS[1])) == (42, 7)
        assert balance(other, FIRST) == balance(chain, FIRST)
        assert other.request("eth_getTransactionCount", FIRST, "latest") == "0x2"
