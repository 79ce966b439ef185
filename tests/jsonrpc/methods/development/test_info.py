"""Tools recognise a development chain."""

from tests.jsonrpc.methods.development.asking import block


def test_tools_recognise_the_chain_and_learn_its_latest_block(chain):
    chain.request("evm_mine")
    assert chain.request("web3_clientVersion").startswith("anvil/QuarkParsec/")
    metadata = chain.request("hardhat_metadata")
    assert metadata["chainId"] == chain.chain_id
    assert metadata["latestBlockNumber"] == 1
    assert metadata["latestBlockHash"] == block(chain)["hash"]
    assert metadata["instanceId"] == block(chain, "0x0")["hash"]
    info, following = chain.request("anvil_nodeInfo"), block(chain, "pending")
    assert info["currentBlockNumber"] == "0x1"
    assert info["environment"]["baseFee"] == following["baseFeePerGas"]
    assert info["environment"]["gasLimit"] == following["gasLimit"]
