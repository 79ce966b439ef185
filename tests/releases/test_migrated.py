"""A migrated chain has everything that its users had."""

import pytest
from eth_abi import decode

from tests.releases.counters import (
    COUNTERS,
    FIRST_BLOCK,
    USERS,
    count_everywhere,
    data_of,
)
from tests.releases.old_answers import differing
from tests.releases.stored import ENTRY_POINT, PERMIT2, unpack
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

USER = USERS[1]
"""Has used the well-known contracts under its home key, and then under another one."""
SPENDER, TOKEN = "0x" + "b0" * 20, "0x" + "70" * 20
REGISTRY = "0x000000000000000000000000000000007e915702"
"""A well-known contract of this genesis file alone. It stores what it is told."""
WITHOUT_CODE = (
    "0x8438ad1c834623cff278ab6829a248e37c2d7e3f",
    "0x261d8c5e9742e6f7f1076fa1f560894524e19cad",
    "0x2910e325cf29dd912e3476b61ef12f49cb931096",
    "0x9baab117304f7d6517048e371025db8f89a8dbe5",
)
"""Were created with 123 wei each."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with RunningCluster(unpack("505ee70-killed", tmp_path_factory.mktemp("old"))) as running:
        yield running


def words(cluster, to, data, block=f"{FIRST_BLOCK:#x}"):
    output = bytes.fromhex(cluster.rpc("eth_call", {"to": to, "data": data}, block)[2:])
    return decode(["uint256"] * (len(output) // 32), output)


def test_deposits_and_stakes_are_added_up_and_nonces_stay_used(cluster):
    def read(name, kinds, *arguments):
        return words(cluster, ENTRY_POINT, data_of(name, kinds, *arguments))

    assert read("balanceOf", ["address"], SPENDER) == (1_000 + 1_000,)
    assert read("getDepositInfo", ["address"], USER) == (0, 1, 300 + 400, 50, 0)
    assert read("getNonce", ["address", "uint192"], USER, 7) == (7 << 64 | 3,)
    assert read("getNonce", ["address", "uint192"], USER, 8) == (8 << 64 | 1,)
    assert cluster.rpc("eth_getBalance", ENTRY_POINT, hex(FIRST_BLOCK)) == hex(2_700)


def test_permit2_has_the_last_allowances_and_all_used_nonces(cluster):
    def allowance(spender):
        return words(cluster, PERMIT2, data_of("allowance", ["address"] * 3, USER, TOKEN, spender))

    assert allowance(SPENDER) == (40, 2**41, 9)
    assert allowance(USERS[2]) == (77, 2**40, 0)
    assert allowance(USERS[3]) == (0, 0, 0)  # revoked under another key than it was granted
    bitmap = data_of("nonceBitmap", ["address", "uint256"], USER, 0)
    assert words(cluster, PERMIT2, bitmap) == (5 | 6,)


def test_the_report_has_what_an_unknown_contract_had_under_each_key(cluster):
    slots = [cluster.rpc("eth_getStorageAt", REGISTRY, hex(n), "latest") for n in (1, 2, 3)]
    assert [int(word, 16) for word in slots] == [22, 33, 33]
    assert cluster.rpc("eth_getBalance", REGISTRY, "latest") == hex(10)
    report = (cluster.data_dir / "migration.txt").read_text()
    assert f"slot {1:#066x} is 0x16 (unknown slot: the highest word)" in report
    assert "key 0x17dc79c8 had 0xb\n" in report
    console = (cluster.data_dir.parent / "launcher.log").read_text()
    assert f"today's rules begin with block {FIRST_BLOCK}" in console
    assert "is now 100,000,000, the highest possible; it was 200,000,000" in console


def test_contracts_without_code_keep_their_money(cluster):
    balances = [cluster.rpc("eth_getBalance", one, "latest") for one in WITHOUT_CODE]
    assert balances == [hex(123)] * len(WITHOUT_CODE)


def test_todays_rules_hold_and_are_traced(cluster):
    sent = count_everywhere(cluster)["transactionHash"]
    trace = cluster.rpc("debug_traceTransaction", sent, {"tracer": "callTracer"})
    assert tuple(call["to"] for call in trace["calls"]) == COUNTERS


def test_what_the_old_rules_would_have_answered_is_refused_and_not_guessed(cluster):
    old = cluster.rpc("eth_getBlockByNumber", hex(FIRST_BLOCK - 1), False)
    assert cluster.rpc("eth_getTransactionReceipt", old["transactions"][0])["status"] == "0x1"
    with pytest.raises(RuntimeError, match="ran under the rules of an earlier release"):
        cluster.rpc("debug_traceTransaction", old["transactions"][0])
    with pytest.raises(RuntimeError, match="had a storage for each shard key"):
        words(cluster, ENTRY_POINT, data_of("balanceOf", ["address"], SPENDER), old["number"])


@pytest.mark.parametrize(
    ("path", "word", "wei"),
    [("/key/17dc79c8", 11, 1_300), ("/key/17dc79c9", 22, 1_400), ("/", 0, 0)],
)
def test_old_blocks_show_what_a_well_known_contract_had_under_each_key(cluster, path, word, wei):
    block = hex(FIRST_BLOCK - 1)
    calls = [
        {"method": method, "params": [*params, block], "path": path, "answer": {"result": result}}
        for method, params, result in (
            ("eth_getStorageAt", [REGISTRY, "0x1"], f"{word:#066x}"),
            ("eth_getBalance", [ENTRY_POINT], hex(wei)),
        )
    ]
    assert differing(cluster, calls) == []
