"""A dump has every account that wallets see."""

import gzip
import json

import pytest

from cluster.testing import start_chain


@pytest.mark.parametrize("shards", [1, 4])
def test_a_contract_without_code_is_dumped_whether_or_not_it_shares_a_shard_with_its_home(shards):
    with start_chain(shards=shards) as chain:
        creation = {"from": chain.accounts[0].address, "data": "0x00", "value": "0x7"}
        sent = chain.request("eth_sendTransaction", creation)
        address = chain.request("eth_getTransactionReceipt", sent)["contractAddress"]
        dump = json.loads(gzip.decompress(bytes.fromhex(chain.request("anvil_dumpState")[2:])))
    assert dump["accounts"][address]["balance"] == "0x7"
