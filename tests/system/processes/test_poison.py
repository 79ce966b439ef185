"""Transactions that take as long as possible, or never end: only gas decides their results, and others hardly
wait."""

from collections import Counter
from typing import Any, Final

import pytest
from eth_account.signers.local import LocalAccount
from web3 import Web3

from quarkparsec.shard.lanes.tickets.submitter import ALWAYS_NEW
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import Recipient
from tests.patience import PATIENCE_S, wait_for
from tests.runners.assembler import assemble, deploying
from tests.simulation.restless import ORACLE_INIT_CODE, restless
from tests.system.processes import walks
from tests.system.processes.payers import Payers
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import home_shard, recipient
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, DAVE, ERIN, FEES, send

pytestmark = pytest.mark.processes

GAS: Final = 2**24
"""The transaction gas limit."""

DAWDLING: Final = deploying(b"\x5b" * 24_000 + assemble("0 JUMP"))
"""An endless loop of JUMPDEST, the cheapest instruction."""

_POINT_AND_FACTOR: Final = "1 0 MSTORE 2 32 MSTORE 0 NOT 64 MSTORE"
_MULTIPLY: Final = "0 0 96 0 7 GAS STATICCALL POP "
_START: Final = len(assemble(_POINT_AND_FACTOR))
MULTIPLYING: Final = deploying(
    assemble(f"{_POINT_AND_FACTOR} JUMPDEST {_MULTIPLY * 100} {_START} JUMP")
)
"""An endless loop of multiplications on alt_bn128."""

DEAR: Final = {"maxFeePerGas": 100 * FEES["maxFeePerGas"], "maxPriorityFeePerGas": 5 * 10**9}
"""Fees with a higher tip, so that their transactions run first."""

BURN: Final = assemble("0 2800000 MSTORE")
"""The memory costs nearly all gas and hardly any time."""


def start(w3: Any, sender: LocalAccount, **fields: Any) -> bytes:
    """Sign and send a transaction, without waiting for its receipt."""
    nonce = w3.eth.get_transaction_count(sender.address, "pending")
    filled = {"chainId": w3.eth.chain_id, "nonce": nonce, **fields}
    sent: bytes = w3.eth.send_raw_transaction(sender.sign_transaction(filled).raw_transaction)
    return sent


def wait(w3: Any, transaction_hash: bytes) -> Any:
    return w3.eth.wait_for_transaction_receipt(transaction_hash, PATIENCE_S, 0.1)


@pytest.mark.parametrize("code", [DAWDLING, MULTIPLYING], ids=["JUMPDEST", "ecmul"])
@pytest.mark.parametrize("sender", [BOB, ERIN], ids=["lane 1", "lane 2"])
def test_endless_loops_pay_for_all_their_gas_and_hardly_delay_payments(
    cluster: RunningCluster, sender: LocalAccount, code: bytes
) -> None:
    w3: Any = cluster.web3()
    endless = send(w3, ALICE, data=code, **FEES)["contractAddress"]
    with Payers(cluster, CAROL) as payers:
        poison = [start(w3, sender, to=endless, gas=GAS, **DEAR) for _ in range(4)]
        burnt = [wait(w3, each) for each in poison]
    assert [(each["status"], each["gasUsed"]) for each in burnt] == [(0, GAS)] * 4
    payers.check()
    assert "is excluded" not in said_by_master(cluster)


def test_a_contract_that_takes_a_new_path_in_every_block_succeeds_in_a_turn(
    cluster: RunningCluster,
) -> None:
    w3: Any = cluster.web3()
    elsewhere = next(one for one in (CAROL, DAVE, ERIN) if home_of(one) != home_of(BOB))
    oracle = send(w3, elsewhere, data=ORACLE_INIT_CODE, **FEES)["contractAddress"]
    code = BURN + restless(Recipient(bytes.fromhex(oracle[2:])))
    at_home = [{"address": BOB.address, "storageKeys": []}]
    contract = send(w3, BOB, data=deploying(code), accessList=at_home, **FEES)["contractAddress"]
    with Payers(cluster, CAROL) as payers:
        receipt = wait(w3, start(w3, BOB, to=contract, gas=GAS, **FEES))
    assert receipt["status"] == 1
    payers.check()


@pytest.mark.parametrize("walking_gas", [GAS, GAS // 2], ids=["reads", "computing and reads"])
def test_a_call_that_needs_something_new_in_every_turn_is_dropped_unpaid(cluster, walking_gas):
    w3: Any = cluster.web3()
    spread = [{"address": Web3.to_checksum_address(SPREAD_ADDRESS), "storageKeys": []}]
    created = send(
        w3,
        ALICE,
        data=walks.creation_code(walking_gas),
        accessList=spread,
        gas=walks.DEPLOY_GAS,
        **FEES,
    )
    before = w3.eth.get_balance(DAVE.address), w3.eth.get_transaction_count(DAVE.address)
    with Payers(cluster, CAROL) as payers:
        sent = start(w3, DAVE, to=created["contractAddress"], gas=GAS, **DEAR).to_0x_hex()

        def status():
            return w3.provider.make_request("qp_getTransactionStatus", [sent])["result"]

        assert wait_for(lambda: status().get("reason"), "it is never dropped", 0.2) == ALWAYS_NEW
    assert (w3.eth.get_balance(DAVE.address), w3.eth.get_transaction_count(DAVE.address)) == before
    payers.check()
    assert "is excluded" not in said_by_master(cluster)


def home_of(account: LocalAccount) -> int:
    return home_shard(recipient(account))


def test_a_process_answers_while_its_evm_is_busy(cluster: RunningCluster) -> None:
    w3: Any = cluster.web3()
    endless = send(w3, ALICE, data=DAWDLING, **FEES)["contractAddress"]
    poison: list[bytes] = []
    heads = Counter()

    def has_answered_within_a_block() -> bool:
        """Loops are added as they end, because a test that stands still for a moment would miss a few."""
        done, sent = (
            w3.eth.get_transaction_count(BOB.address, tag) for tag in ("latest", "pending")
        )
        if done < sent:
            heads[w3.eth.block_number] += 1
        else:
            assert len(poison) < 15, "the slave answers only between blocks"
            poison.extend(start(w3, BOB, to=endless, gas=GAS, **DEAR) for _ in range(3))
        # The busy slave tells the pending nonce. If it answered only between blocks, each head would be seen once.
        return max(heads.values(), default=0) > 2

    wait_for(has_answered_within_a_block, "the loops never end", 0)
    assert {wait(w3, each)["gasUsed"] for each in poison} == {GAS}


def said_by_master(cluster: RunningCluster) -> str:
    """The master's log."""
    return next(cluster.data_dir.rglob("master-0.log")).read_text()
