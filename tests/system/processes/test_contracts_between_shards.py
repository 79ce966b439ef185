"""Contracts whose money, creator or partner contracts are on other shards, as a wallet sees them."""

from pathlib import Path
from typing import Any

import orjson
import pytest
from eth_account.signers.local import LocalAccount
from web3.exceptions import ContractLogicError

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.crypto.keccak import keccak
from tests.system.processes.contracts import (
    COUNTS_MONEY,
    FACTORY,
    PAYS_TWO,
    SALTED_FACTORY,
    calling,
    creating,
)
from tests.system.processes.running_cluster import ROOT, RunningCluster
from tests.system.processes.wallet import padded, recipient, somebody, spelled, unspelled
from tests.system.processes.web3_wallets import (
    ALICE,
    BOB,
    CAROL,
    ERIN,
    ETHER,
    FEES,
    counter_code,
    send,
    word,
)

pytestmark = pytest.mark.processes

CAROL_SHARD, ERIN_SHARD, ALICE_SHARD = 0, 1, 2
DEPLOYER = spelled(unspelled("0x4e59b44847b379578588920ca78fbf26c0b4956c"))
"""The deterministic deployment proxy, which can run in every shard. It calls CREATE2 with a salt and init code."""


# --- money that arrives before the contract


def fund(w3: Any, contract: str) -> None:
    """Send 42 wei by a transfer, and 58 from a contract, to an address that has no code yet."""
    assert send(w3, ALICE, to=contract, value=42, **FEES)["status"] == 1
    payer = send(w3, ERIN, data=PAYS_TWO, **FEES)["contractAddress"]
    data = padded(contract) + word(58) + bytes(64)
    assert send(w3, CAROL, to=payer, value=58, data=data, **FEES)["status"] == 1
    assert w3.eth.get_balance(contract) == 100


def check_born_rich(w3: Any, contract: str, receipt: Any) -> None:
    """The contract had the money during its creation, and later payments reach the same balance."""
    assert receipt["status"] == 1
    assert w3.eth.get_code(contract, receipt["blockNumber"]) == b"\0"
    assert w3.eth.get_storage_at(contract, 0) == word(100)
    assert w3.eth.get_balance(contract, receipt["blockNumber"]) == 100
    assert send(w3, BOB, to=contract, value=11, gas=50_000, **FEES)["status"] == 1
    assert w3.eth.get_balance(contract) == 111


@pytest.mark.parametrize("home", [CAROL_SHARD, ERIN_SHARD], ids=["at home", "away from home"])
def test_a_new_contract_gets_the_money_that_waits_at_its_address(
    cluster: RunningCluster, home: int
) -> None:
    w3: Any = cluster.web3()
    creator = somebody("creator", CAROL_SHARD, contract_shard=home)
    contract = spelled(create_address(recipient(creator), 0))
    fund(w3, contract)
    send(w3, ALICE, to=creator.address, value=ETHER, **FEES)
    receipt = send(w3, creator, data=COUNTS_MONEY, **FEES)
    assert receipt["contractAddress"] == contract
    check_born_rich(w3, contract, receipt)


@pytest.mark.parametrize("salted", [False, True], ids=["CREATE", "CREATE2"])
def test_a_contract_of_a_factory_on_another_shard_gets_the_money_that_waits(
    cluster: RunningCluster, salted: bool
) -> None:
    w3: Any = cluster.web3()
    code = SALTED_FACTORY if salted else FACTORY
    factory = send(w3, ERIN, data=code, **FEES)["contractAddress"]
    at = unspelled(factory)
    made = create2_address(at, 0, COUNTS_MONEY) if salted else create_address(at, 1)
    fund(w3, spelled(made))
    receipt = send(w3, CAROL, to=factory, data=COUNTS_MONEY, **FEES)
    check_born_rich(w3, spelled(made), receipt)


@pytest.mark.parametrize("sender", [ALICE, CAROL, ERIN], ids=["shard 2", "shard 0", "shard 1"])
def test_a_contract_of_the_well_known_deployer_gets_the_money_that_waits(
    cluster: RunningCluster, sender: LocalAccount
) -> None:
    w3: Any = cluster.web3()
    salt = keccak(recipient(sender))
    made = create2_address(unspelled(DEPLOYER), int.from_bytes(salt, "big"), COUNTS_MONEY)
    fund(w3, spelled(made))
    receipt = send(w3, sender, to=DEPLOYER, data=salt + COUNTS_MONEY, **FEES)
    check_born_rich(w3, spelled(made), receipt)


@pytest.mark.parametrize("salted", [False, True], ids=["CREATE", "CREATE2"])
def test_a_contract_that_init_code_creates_gets_the_money_that_waits(
    cluster: RunningCluster, salted: bool
) -> None:
    w3: Any = cluster.web3()
    outer_code = creating(COUNTS_MONEY, salted=salted)
    outer = create2_address(unspelled(DEPLOYER), 0, outer_code)
    inner = create2_address(outer, 0, COUNTS_MONEY) if salted else create_address(outer, 1)
    fund(w3, spelled(inner))
    receipt = send(w3, CAROL, to=DEPLOYER, data=bytes(32) + outer_code, **FEES)
    assert w3.eth.get_code(spelled(outer)) == b"\0"
    check_born_rich(w3, spelled(inner), receipt)


# --- contracts that call each other


@pytest.fixture(params=[CAROL_SHARD, ERIN_SHARD], ids=["known", "unknown"])
def needed(cluster: RunningCluster, request: pytest.FixtureRequest) -> str:
    """A contract on Alice's shard. Carol's shard knows where it is if it is the home of the contract's address."""
    w3: Any = cluster.web3()
    creator = somebody(f"creator at {request.node.name}", ALICE_SHARD, request.param)
    send(w3, ALICE, to=creator.address, value=ETHER, **FEES)
    address: str = send(w3, creator, data=counter_code(), **FEES)["contractAddress"]
    return address


def shard_of_contract(cluster: RunningCluster, contract: str) -> int:
    return int(cluster.rpc("qp_getAddress", contract)["shardId"], 16)


def test_a_contract_lives_beside_the_one_that_its_code_mentions(
    cluster: RunningCluster, needed: str
) -> None:
    w3: Any = cluster.web3()
    initcode = calling(needed)
    plain = send(w3, CAROL, data=initcode, **FEES)["contractAddress"]
    send(w3, CAROL, to=DEPLOYER, data=word(1) + initcode, **FEES)
    for contract in plain, spelled(create2_address(unspelled(DEPLOYER), 1, initcode)):
        assert shard_of_contract(cluster, contract) == ALICE_SHARD
        assert send(w3, ERIN, to=contract, data=word(42), **FEES)["logs"]


def test_a_contract_can_call_one_on_another_shard(cluster: RunningCluster, needed: str) -> None:
    w3: Any = cluster.web3()
    at_home = [{"address": CAROL.address, "storageKeys": []}]
    wanted = {"from": CAROL.address, "data": "0x" + calling(needed).hex(), "accessList": at_home}
    suggested = cluster.rpc("eth_createAccessList", wanted)["accessList"]
    assert suggested[0]["address"] == CAROL.address.lower()
    contract = send(w3, CAROL, data=calling(needed), accessList=at_home, **FEES)["contractAddress"]
    assert shard_of_contract(cluster, contract) == CAROL_SHARD
    call = {"from": ERIN.address, "to": contract, "data": word(42)}
    assert w3.eth.call(call) == b""
    gas = w3.eth.estimate_gas(call)
    receipt = send(w3, ERIN, to=contract, data=word(42), gas=gas, **FEES)
    assert (receipt["status"], [log["address"] for log in receipt["logs"]]) == (1, [needed])
    assert w3.eth.call({"to": needed}) == word(42)


def test_an_access_list_puts_a_contract_on_the_shard_of_the_one_that_it_needs(
    cluster: RunningCluster, needed: str
) -> None:
    w3: Any = cluster.web3()
    beside = [{"address": needed, "storageKeys": []}]
    elsewhere = send(w3, ERIN, data=counter_code(), **FEES)["contractAddress"]
    created = send(w3, CAROL, data=calling(needed) + padded(elsewhere), accessList=beside, **FEES)
    contract = created["contractAddress"]
    places = [cluster.rpc("qp_getAddress", one)["shardKey"] for one in (needed, contract)]
    assert places[0] == places[1]
    assert send(w3, ERIN, to=contract, data=word(42), **FEES)["status"] == 1
    assert w3.eth.call({"to": needed}) == word(42)


def test_an_access_list_also_works_through_the_well_known_deployer(
    cluster: RunningCluster, needed: str
) -> None:
    w3: Any = cluster.web3()
    beside = [{"address": needed, "storageKeys": []}]
    elsewhere = send(w3, ERIN, data=counter_code(), **FEES)["contractAddress"]
    initcode = calling(needed) + padded(elsewhere)
    contract = spelled(create2_address(unspelled(DEPLOYER), 0, initcode))
    deployed = send(w3, CAROL, to=DEPLOYER, data=bytes(32) + initcode, accessList=beside, **FEES)
    assert deployed["status"] == 1
    assert shard_of_contract(cluster, contract) == ALICE_SHARD
    assert send(w3, ERIN, to=contract, data=word(42), **FEES)["status"] == 1
    assert w3.eth.call({"to": needed}) == word(42)


def test_under_the_contract_rule_a_call_fails_and_names_the_contract_with_another_key(
    tmp_path: Path,
) -> None:
    genesis = orjson.loads((ROOT / "genesis" / "devnet.json").read_bytes())
    path = tmp_path / "apart.json"
    path.write_bytes(orjson.dumps({**genesis, "contract_calls": "same_key"}))
    with RunningCluster(tmp_path / "data", "--genesis", str(path)) as cluster:
        w3: Any = cluster.web3()
        needed = send(w3, ALICE, data=counter_code(), **FEES)["contractAddress"]
        contract = send(w3, CAROL, data=calling(needed), **FEES)["contractAddress"]
        call = {"from": ERIN.address, "to": contract, "data": word(42)}
        for ask in (w3.eth.call, w3.eth.estimate_gas):
            with pytest.raises(
                ContractLogicError, match=f"{needed.lower()} lives under shard key"
            ):
                ask(call)
        assert send(w3, ERIN, to=contract, data=word(42), gas=100_000, **FEES)["status"] == 0
        assert w3.eth.call({"to": needed}) == word(0)
