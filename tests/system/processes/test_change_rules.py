"""`change-rules` on a running chain: what it shows, what it refuses, and what clients see before and after."""

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.rules import TRANSACTION_GAS_MIN
from quarkparsec.types import home_key
from tests.system.processes.history import archive_without_heartbeats
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.web3_wallets import ALICE, BOB, CAROL, DAVE, ERIN, FEES, send

pytestmark = pytest.mark.processes

PAYEE = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed"
TELLS_GAS_LIMIT = "0x455f5260205fa060205ff3"
"""Init code that logs GASLIMIT, and returns it."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rules")
    genesis = str(archive_without_heartbeats(folder))
    with RunningCluster(folder / "data", "--shards", "2", "--genesis", genesis) as running:
        yield running


@pytest.mark.parametrize(
    ("arguments", "status", "words"),
    [
        ((), 2, "give a new --gas-limit"),
        (("--gas-limit", "lots"), 2, "'lots' is not a whole number"),
        (("--gas-limit", "6,0"), 2, "'6,0' is not a whole number"),
        (("--gas-limit", "450000000"), 1, "at most 67108864 under osaka"),
        (("--coinbase", PAYEE.replace("aA", "AA")), 2, "wrong checksum"),
        (("--fork", "Prague"), 1, "can't go back from osaka to prague"),
        (("--gas-limit", "0x5208"), 1, "transaction_gas_limit must be between"),
        (("--gas-limit", "5"), 1, "--gas-limit must be at least 21000"),
        (("--gas-limit", "10,000,000"), 1, "lower that too, with --transaction-gas-limit"),
        (
            ("--allow-sender", BOB.address, "--allow-deployer", PAYEE, "--dry-run"),
            0,
            f"{PAYEE} may deploy, but not send",
        ),
        (("--gas-limit", "50,000,000", "--at-block", "1"), 1, "block 1 is too soon"),
        (("--gas-limit", "50_000_000", "--dry-run"), 0, "→ 50,000,000\nNothing was changed"),
    ],
)
def test_bad_changes_and_dry_runs_change_nothing(cluster, arguments, status, words):
    head = cluster.rpc("eth_blockNumber")
    found, said = Operator(cluster).run_script("change_rules", *arguments)
    assert (found, words in said) == (status, True), said
    assert cluster.rpc("eth_blockNumber") == head


def seen_by_a_contract(w3):
    receipt = send(w3, ALICE, data=TELLS_GAS_LIMIT, gas=100_000, **FEES)
    block = w3.eth.get_block(receipt["blockNumber"])
    assert int.from_bytes(receipt["logs"][0]["data"]) == block["gasLimit"]
    assert (
        int.from_bytes(w3.eth.call({"data": TELLS_GAS_LIMIT}, block["number"]))
        == block["gasLimit"]
    )
    return receipt, block


def test_each_block_keeps_its_rules_through_a_restart_a_restore_and_an_audit(tmp_path):
    genesis = str(archive_without_heartbeats(tmp_path))
    with RunningCluster(tmp_path / "data", "--shards", "2", "--genesis", genesis) as cluster:
        w3, operator = cluster.web3(), Operator(cluster)
        old, before = seen_by_a_contract(w3)
        too_large = {"chainId": 20803, "nonce": 1, "to": BOB.address, "gas": 900_000, **FEES}
        waiting = w3.eth.send_raw_transaction(CAROL.sign_transaction(too_large).raw_transaction)
        flags = "--gas-limit", "40000000", "--transaction-gas-limit", "800000"
        status, said = operator.run_script("change_rules", *flags, "--coinbase", PAYEE)
        assert status == 0, said
        assert "gas limit of a shard        30,000,000 → 40,000,000" in said
        first = w3.eth.block_number + 1
        assert f"→ {PAYEE}\nRecorded: the new rules hold from block {first} on" in said
        _, after = seen_by_a_contract(w3)
        assert (before["gasLimit"], after["gasLimit"]) == (60_000_000, 80_000_000)
        assert after["miner"] == w3.eth.get_block(first)["miner"] == PAYEE
        assert w3.eth.get_balance(PAYEE) == after["gasUsed"] * FEES["maxPriorityFeePerGas"]
        dropped = cluster.rpc("qp_getTransactionStatus", waiting.to_0x_hex())
        assert "since the rules have changed" in dropped["reason"]
        with pytest.raises(Exception, match=r"gas limit too high \(cap: 800000"):
            send(w3, BOB, to=BOB.address, gas=900_000, **FEES)
        operator.request("admin_changeRules", {"gasLimit": 20_000_000, "atBlock": hex(first + 9)})
        assert f"from block {first} on, the rules have changed" in _master_log(cluster)
        assert operator.run_script("backup", str(tmp_path / "backup"))[0] == 0
        said = operator.run_script("export_genesis", "--output", str(tmp_path / "again.json"))[1]
        assert f"lacks the change of gas_limit that is scheduled for block {first + 9}" in said
    restored = RunningCluster(tmp_path / "restored")
    status, said = Operator(restored).run_script(
        "restore", str(tmp_path / "backup"), "--rpc-port", str(restored.port)
    )
    assert status == 0, said
    with restored:
        w3 = restored.web3()
        while (block := seen_by_a_contract(w3)[1])["number"] < first + 9:
            assert block["gasLimit"] == 80_000_000
        assert block["gasLimit"] == 40_000_000
        options = {"tracer": "callTracer"}
        trace = restored.rpc("debug_traceTransaction", old["transactionHash"].to_0x_hex(), options)
        assert int(trace["output"], 16) == 60_000_000
        send(w3, BOB, to=ALICE.address, gas=TRANSACTION_GAS_MIN, **FEES)
    status, said = Operator(restored).run_script("audit", "--all")
    assert status == 0, said


def test_a_contract_gets_its_tips_from_the_block_of_its_creation_on_wherever_it_lives(tmp_path):
    genesis = str(archive_without_heartbeats(tmp_path))
    with RunningCluster(tmp_path / "data", "--shards", "2", "--genesis", genesis) as cluster:
        w3, operator = cluster.web3(), Operator(cluster)
        creator, payee = next(
            (one, address)
            for one in (ALICE, BOB, CAROL, DAVE, ERIN)
            if home_key(address := create_address(bytes.fromhex(one.address[2:]), 0)) % 2
            != int(one.address, 16) % 2
        )
        operator.request("admin_changeRules", {"coinbase": f"0x{payee.hex()}"})
        other, earned = BOB if creator is ALICE else ALICE, 0
        for step in ("before", "creation", "after", "split"):
            if step == "split":
                operator.reshard(4)
                operator.wait_until_swept()
            if step == "creation":
                receipt = send(w3, creator, data=TELLS_GAS_LIMIT, **FEES)
            else:
                receipt = send(w3, other, to=other.address, **FEES)
            earned += receipt["gasUsed"] * FEES["maxPriorityFeePerGas"]
            assert (receipt["status"], w3.eth.get_balance(payee, receipt["blockNumber"])) == (
                1,
                earned,
            )
        assert w3.eth.get_code(payee)
        status, said = operator.run_script("audit", "--all")
        assert status == 0, said


def _master_log(cluster):
    return "".join(path.read_text() for path in cluster.data_dir.rglob("master-0.log"))


def test_a_barred_account_stays_barred_when_a_change_that_was_scheduled_before_takes_effect(
    cluster,
):
    operator, w3 = Operator(cluster), cluster.web3()

    def change(*options):
        status, said = operator.run_script("change_rules", *options)
        assert status == 0, said

    change("--allow-sender", f"{ALICE.address},{BOB.address},{CAROL.address}")
    later = w3.eth.block_number + 5
    change("--allow-sender", DAVE.address, "--deny-sender", ERIN.address, "--at-block", str(later))
    change("--revoke-sender", BOB.address, "--deny-sender", CAROL.address)
    while w3.eth.block_number < later:
        send(w3, ALICE, to=PAYEE, gas=TRANSACTION_GAS_MIN, **FEES)
    send(w3, DAVE, to=PAYEE, gas=TRANSACTION_GAS_MIN, **FEES)
    for barred in (BOB, CAROL):
        with pytest.raises(Exception, match="sender not authorized"):
            send(w3, barred, to=PAYEE, gas=TRANSACTION_GAS_MIN, **FEES)
    change("--allow-sender", "everybody", "--undeny-sender", "everybody")
    send(w3, BOB, to=PAYEE, gas=TRANSACTION_GAS_MIN, **FEES)
