"""web3.py's own suites for geth run against a development chain. They come with the installed package."""

import pytest
from web3 import HTTPProvider, Web3
from web3._utils import module_testing as suites
from web3._utils.contract_sources.contract_data.emitter_contract import EMITTER_CONTRACT_DATA
from web3._utils.contract_sources.contract_data.math_contract import MATH_CONTRACT_DATA
from web3._utils.contract_sources.contract_data.offchain_lookup import OFFCHAIN_LOOKUP_DATA
from web3._utils.contract_sources.contract_data.panic_errors_contract import (
    PANIC_ERRORS_CONTRACT_DATA,
)
from web3._utils.contract_sources.contract_data.revert_contract import REVERT_CONTRACT_DATA
from web3._utils.contract_sources.contract_data.storage_contract import STORAGE_CONTRACT_DATA
from web3._utils.module_testing.utils import RequestMocker

from cluster.testing import start_chain
from tests.system.processes.wallet import rich

DIFFERENT = {
    "test_eth_chain_id": "it wants the chain id of web3.py's own geth, which is too long for a cluster",
    "test_eth_send_raw_transaction": "it signs for that chain id",
    "test_eth_getBlockByHash_pending": "the pending block has a hash, as in anvil and the published schema",
    "test_invalid_eth_sign_typed_data": "it wants an error of web3.py itself, but the node refuses the data",
}
"""The tests that fail, each with the reason."""

NEED_THE_POOL = (
    "replace_transaction",
    "modify_transaction",
    "_unmined",
    "txpool",
    "create_access_list",
)
"""Parts of the names of tests that need their transaction to wait in the pool. The one for access lists sends
one with too little gas, which eth_sendTransaction would report if it waited for the block."""


@pytest.fixture(scope="module")
def chain():
    with start_chain() as running:
        running.request("anvil_mine", 16)  # the tests of batches read early blocks by number
        yield running


@pytest.fixture(autouse=True)
def _prepare(request, chain, mined_txn_hash):
    """Each test leaves the chain as it found it. Those that look into the pool get no blocks."""
    name = request.node.originalname
    if name in DIFFERENT:
        request.applymarker(pytest.mark.xfail(reason=DIFFERENT[name], strict=True))
    snapshot = chain.request("evm_snapshot")
    if name == "test_eth_new_filter":
        chain.request("evm_mine")  # it wants a latest block without logs
    chain.request(
        "evm_setAutomine",
        "already_mined" in name or not any(part in name for part in NEED_THE_POOL),
    )
    yield
    chain.request("evm_revert", snapshot)
    chain.request("evm_setAutomine", True)


@pytest.fixture(scope="module")
def w3(chain):
    return Web3(HTTPProvider(chain.url))


@pytest.fixture(scope="module")
def keyfile_account_address():
    return rich().address


@pytest.fixture
def keyfile_account_address_dual_type(keyfile_account_address):
    return keyfile_account_address


@pytest.fixture
def keyfile_account_pkey():
    return rich().key.to_0x_hex()


@pytest.fixture
def request_mocker():
    return RequestMocker


@pytest.fixture
def skip_if_testrpc():
    return lambda _: None


def deploy(w3, artifact):
    return w3.eth.contract(**artifact).constructor().transact({"from": rich().address})


def deployed(w3, artifact, sent=None):
    receipt = w3.eth.get_transaction_receipt(sent or deploy(w3, artifact))
    return w3.eth.contract(receipt["contractAddress"], **artifact)


def contract_fixture(artifact):
    return pytest.fixture(scope="module")(lambda w3: deployed(w3, artifact))


emitter_contract = contract_fixture(EMITTER_CONTRACT_DATA)
offchain_lookup_contract = contract_fixture(OFFCHAIN_LOOKUP_DATA)
panic_errors_contract = contract_fixture(PANIC_ERRORS_CONTRACT_DATA)
revert_contract = contract_fixture(REVERT_CONTRACT_DATA)
storage_contract = contract_fixture(STORAGE_CONTRACT_DATA)


@pytest.fixture(scope="module")
def math_contract_deploy_txn_hash(w3):
    return deploy(w3, MATH_CONTRACT_DATA)


@pytest.fixture(scope="module")
def math_contract(w3, math_contract_deploy_txn_hash):
    return deployed(w3, MATH_CONTRACT_DATA, math_contract_deploy_txn_hash)


@pytest.fixture
def math_contract_address(math_contract):
    return math_contract.address


@pytest.fixture
def emitter_contract_address(emitter_contract):
    return emitter_contract.address


@pytest.fixture(scope="module")
def empty_block(chain, w3):
    chain.request("evm_mine")
    return w3.eth.get_block("latest")


@pytest.fixture(scope="module")
def mined_txn_hash(w3):
    return w3.eth.send_transaction({"from": rich().address, "to": rich().address, "value": 1})


@pytest.fixture(scope="module")
def block_with_txn(w3, mined_txn_hash):
    return w3.eth.get_block(w3.eth.get_transaction(mined_txn_hash)["blockNumber"])


@pytest.fixture(scope="module")
def txn_hash_with_log(emitter_contract):
    double_with_index = 9
    call = emitter_contract.functions.logDouble(double_with_index, 12345, 54321)
    return call.transact({"from": rich().address})


@pytest.fixture(scope="module")
def block_with_txn_with_log(w3, txn_hash_with_log):
    return w3.eth.get_block(w3.eth.get_transaction(txn_hash_with_log)["blockNumber"])


def is_about_the_client(name):
    """Offchain lookups may send requests to other servers. ENS names fail with the pinned pyunormalize."""
    looks_up = "offchain_lookup" in name and not name.endswith(("is_disabled", "less_than_4"))
    return name.startswith("test_") and (looks_up or "_ens" in name)


class TestEth(suites.EthModuleTest):
    pass


class TestNet(suites.NetModuleTest):
    pass


class TestWeb3(suites.Web3ModuleTest):
    def _check_web3_client_version(self, client_version) -> None:
        assert "QuarkParsec/" in client_version


class TestDebug(suites.GoEthereumDebugModuleTest):
    pass


class TestTxPool(suites.GoEthereumTxPoolModuleTest):
    pass


for suite in (TestEth, TestWeb3):
    for left_out in filter(is_about_the_client, dir(suite)):
        setattr(suite, left_out, None)
