"""admin_*: the operations that each request starts, and the errors for malformed ones."""

from typing import Any

import pytest

from quarkparsec.chain.rules import RuleChange
from quarkparsec.jsonrpc.methods.admin import ADMIN_METHODS
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.types import ShardId
from quarkparsec.wire.autopilot import AutopilotSettings, AutopilotView
from quarkparsec.wire.health import ClusterHealth, ProcessView
from quarkparsec.wire.members import BeginAttesting
from quarkparsec.wire.moves import MoveStage
from quarkparsec.wire.network import Appoint, HandOverTo, Resume
from quarkparsec.wire.operations import (
    AddSlave,
    ConfirmClock,
    DrainView,
    Moves,
    MoveShard,
    MoveView,
    ReadClock,
    ReadMoves,
    RemoveSlave,
    SetAutopilot,
)
from tests.jsonrpc.accounts import sign
from tests.jsonrpc.door import Door
from tests.jsonrpc.operated_cluster import OperatedCluster
from tests.jsonrpc.stub import Did

INVALID_PARAMS, REFUSED, NOT_FOUND = -32602, -32000, -32601

BAD_NAME = "a slave's name has letters, digits, dots, dashes and underscores"
BAD_HOST = "expected a host name or an IP address"
BAD_PORT = "a port is a number from 1 to 65535"


@pytest.fixture
def cluster() -> OperatedCluster:
    return OperatedCluster()


@pytest.fixture
def door(cluster: OperatedCluster):
    """The admin port's."""
    return Door(cluster, methods=ADMIN_METHODS)


# --- what is granted


def test_the_status_is_the_clusters_with_the_version_and_nothing_on_its_way(
    door, cluster: OperatedCluster
) -> None:
    status = door.request("admin_status")
    assert status == {
        **Door(cluster).request("qp_getCluster"),
        "version": cluster.client_version,
        "places": {},
        "moves": [],
        "leaving": None,
    }
    assert cluster.asked == [ReadMoves()]


def test_a_process_that_retires_while_the_master_is_asked_still_has_its_place(
    door, cluster: OperatedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    operate = cluster.operate

    async def retire(operation):
        cluster.cluster_health = ClusterHealth([], [])
        return await operate(operation)

    cluster.cluster_health = ClusterHealth(
        [ProcessView("gateway", "gateway-2", False, 0, None)], []
    )
    monkeypatch.setattr(cluster, "operate", retire)
    status = door.request("admin_status")
    assert [each["name"] for each in status["processes"]] == [*status["places"]] == ["gateway-2"]


def test_the_latest_blocks_are_listed_with_their_sizes(door, cluster: OperatedCluster) -> None:
    cluster.seal({0: [Did(sign(), 30_000)], 2: [Did(sign(nonce=1))]})
    cluster.seal({0: []})
    blocks = door.request("admin_getBlocks", 0)
    assert [block["number"] for block in blocks] == ["0x1", "0x2"]
    assert [block["transactions"] for block in blocks] == ["0x2", "0x0"]
    assert blocks[0]["gasUsed"] == hex(51_000)
    assert door.request("admin_getBlocks", "0x1") == blocks[1:]
    assert door.request("admin_getBlocks", "0x9") == []


def test_a_split_is_answered_with_the_block_that_does_it(door, cluster: OperatedCluster) -> None:
    cluster.seal({0: []})
    assert door.request("admin_reshard", 8) == {"epoch": "0x2", "shardCount": "0x8"}
    assert door.request("admin_reshard", "0x8") == {"epoch": "0x2", "shardCount": "0x8"}


def test_a_change_of_rules_is_answered_with_the_rules_before_and_after(door, cluster) -> None:
    wanted = {"fork": "Osaka", "gasLimit": 2**24, "atBlock": "0x9"}
    planned = door.request("admin_changeRules", {**wanted, "dryRun": True})
    assert cluster.changes == []
    after = {**planned["before"], "fork": "osaka", "gasLimit": "0x1000000"}
    assert door.request("admin_changeRules", wanted) == {
        **planned,
        "atBlock": "0x9",
        "after": after,
    }
    assert cluster.changes == [RuleChange(9, "osaka", 2**24)]


def test_the_producer_is_changed_by_three_orders(door, cluster) -> None:
    successor, url = b"\7" * 20, "https://successor.example"
    answer = door.request("admin_handOver", f"0x{successor.hex()}", url, 9)
    assert (answer["atBlock"], answer["after"]["producer"]) == ("0x9", f"0x{successor.hex()}")
    assert door.request("admin_appoint", "0x01") == "the message"
    assert door.request("admin_resume") is True
    assert cluster.asked == [HandOverTo(successor, url, 9, False), Appoint(b"\1"), Resume()]


def test_a_members_key_begins_to_sign_by_an_order(door, cluster) -> None:
    assert door.request("admin_beginAttesting", "0x" + "07" * 20) is True
    assert door.request("admin_beginAttesting", "0x" + "07" * 20, 9) is True
    assert cluster.asked == [BeginAttesting(b"\7" * 20, each) for each in (0, 9)]


def test_a_pause_names_the_last_block_and_the_last_signed_one(door, cluster) -> None:
    assert door.request("admin_pause") == {
        "settled": True,
        "head": {"number": "0x9", "hash": "0x09"},
        "signed": [{"address": "0x07", "number": "0x8", "hash": "0x08"}],
    }
    door.request("admin_pause", False)
    assert [each.is_paused for each in cluster.asked] == [True, False]


def test_the_clock_is_read_and_confirmed_in_seconds(door, cluster) -> None:
    times = {"clock": "0x9", "chainTime": "0x5"}
    assert door.request("admin_getClock") == times | {"warning": "it has jumped"}
    assert door.request("admin_confirmClock", "0x9") == times | {"warning": None}
    door.request("admin_confirmClock")
    assert cluster.asked == [ReadClock(), ConfirmClock(9_000), ConfirmClock(None)]


@pytest.mark.parametrize("method", ["admin_spreadContract", "admin_exemptContract"])
def test_a_master_that_cannot_spread_is_not_asked_to(door, cluster, method):
    assert "until the masters are upgraded" in str(door.refusal(method, "0x" + "70" * 20))
    assert cluster.asked == []


def test_the_autopilot_gets_only_valid_settings_and_only_if_the_master_has_one(door, cluster):
    assert "no autopilot" in str(door.refusal("admin_setAutopilot", True))
    status = ClusterHealth([], [], autopilot=AutopilotView(AutopilotSettings(True, 8)))
    view = cluster.cluster_view()._replace(cluster_health=status)
    cluster.cluster_view = lambda: view
    assert "power of two" in str(door.refusal("admin_setAutopilot", True, 6))
    assert "between 5s and" in str(door.refusal("admin_setAutopilot", None, None, 0))
    assert door.request("admin_setAutopilot", None, 8, 300)["maxShards"] == "0x8"
    assert cluster.asked == [SetAutopilot(None, 8, 300_000)]


def test_a_move_is_answered_with_what_begins(door, cluster: OperatedCluster) -> None:
    begun = {
        "moves": [
            {
                "shardId": "0x2",
                "from": "slave-0",
                "to": "slave-1",
                "stage": "copying",
                "rows": "0x0",
                "bytes": "0x0",
                "totalBytes": "0x0",
                "milliseconds": "0x0",
            }
        ],
        "leaving": None,
    }
    assert door.request("admin_moveShard", 2, "slave-1") == begun
    assert cluster.asked == [MoveShard(ShardId(2), "slave-1")]
    status = door.request("admin_status")
    assert {name: status[name] for name in begun} == begun


@pytest.mark.parametrize("host", ["127.0.0.1", "::1", "fe80::1%eth0", "machine-7.example.org"])
def test_a_slave_is_added_with_the_place_where_it_listens(
    door, cluster: OperatedCluster, host: str
) -> None:
    answer = door.request("admin_addSlave", "slave-2", host, "0xffff")
    assert answer == {"moves": [], "leaving": None}
    assert cluster.asked == [AddSlave("slave-2", host, 65_535)]


def test_a_slave_is_removed_by_moving_its_first_shard(door, cluster: OperatedCluster) -> None:
    answer = door.request("admin_removeSlave", "slave-1")
    assert answer["leaving"] == {"slave": "slave-1", "stage": "moving its shards"}
    assert [(move["shardId"], move["to"]) for move in answer["moves"]] == [("0x1", "slave-0")]
    assert cluster.asked == [RemoveSlave("slave-1")]


def test_the_pools_are_cleared_of_one_sender_or_of_all(door, cluster: OperatedCluster) -> None:
    assert door.request("admin_clearTxpool", "0x" + "ab" * 20) == "0x11"
    assert cluster.cleared == b"\xab" * 20
    assert door.request("admin_clearTxpool") == "0x11"
    assert cluster.cleared is None


def test_the_load_is_told_shard_by_shard(door) -> None:
    loads = door.request("admin_getLoad")
    assert [load["shardId"] for load in loads] == ["0x0", "0x1", "0x2", "0x3"]
    assert loads[3] == {"shardId": "0x3", "transactions": "0x1e", "bytes": "0xbb8"}


# --- how moves and leaving slaves are told


def test_a_move_tells_how_much_has_come_and_since_when(door, cluster: OperatedCluster) -> None:
    way = MoveView(ShardId(1), "a", "b", MoveStage.CATCHING_UP, "", 10, 300, 4_096, 5_000, 5_255)
    cluster.told = Moves([way], None)
    (told,) = door.request("admin_status")["moves"]
    assert told["stage"] == "catching up"
    sizes = [told[name] for name in ("rows", "bytes", "totalBytes", "milliseconds")]
    assert sizes == ["0xa", "0x12c", "0x1000", "0xff"]
    assert "error" not in told


def test_what_failed_says_why(door, cluster: OperatedCluster) -> None:
    failed = MoveView(ShardId(1), "a", "b", MoveStage.FAILED, "b is gone", 0, 0, 0, 0, 0)
    cluster.told = Moves([failed], DrainView("a", is_over=True, reason="b is gone"))
    status = door.request("admin_status")
    assert status["moves"][0]["error"] == "b is gone"
    assert status["leaving"] == {"slave": "a", "stage": "failed", "error": "b is gone"}


def test_a_slave_that_has_left_is_gone(door, cluster: OperatedCluster) -> None:
    cluster.told = Moves([], DrainView("a", is_over=True, reason=""))
    assert door.request("admin_status")["leaving"] == {"slave": "a", "stage": "gone"}


# --- what is refused


def check_refused(cluster: OperatedCluster, refusal: Any, code: int, words: str) -> None:
    """The request was refused with these words, and the cluster didn't see it."""
    assert refusal["code"] == code
    assert refusal["message"].startswith(words)
    assert cluster.asked == []


@pytest.mark.parametrize(
    ("method", "arguments", "words"),
    [
        ("admin_status", [1], "too many arguments, want at most 0"),
        ("admin_changeRules", [{}], "invalid argument 0: nothing to change"),
        ("admin_changeRules", [{"gaslimit": 1}], "invalid argument 0: unknown field 'gaslimit'"),
        (
            "admin_changeRules",
            [{"gasLimit": 0}],
            "invalid argument 0: gasLimit: expected a number",
        ),
        (
            "admin_changeRules",
            [{"gasLimit": 2**63}],
            "invalid argument 0: gasLimit: expected a number",
        ),
        ("admin_changeRules", [{"fork": 5}], "invalid argument 0: fork: expected one of cancun"),
        ("admin_getLoad", [0], "too many arguments, want at most 0"),
        ("admin_reshard", [], "missing value for required argument 0"),
        ("admin_reshard", [-8], "invalid argument 0: expected a whole number"),
        ("admin_reshard", [8.0], "invalid argument 0: expected a whole number"),
        ("admin_reshard", [True], "invalid argument 0: expected a hex string"),
        ("admin_reshard", ["8"], "invalid argument 0: hex string without 0x prefix"),
        ("admin_moveShard", [0], "missing value for required argument 1"),
        ("admin_moveShard", [-1, "slave-1"], "invalid argument 0: expected a whole number"),
        ("admin_moveShard", ["0x00", "slave-1"], "invalid argument 0: hex number with leading"),
        ("admin_moveShard", [hex(2**64), "slave-1"], "invalid argument 0: hex number > 64 bits"),
        ("admin_moveShard", [0, 1], f"invalid argument 1: {BAD_NAME}"),
        ("admin_moveShard", [0, "../slave-1"], f"invalid argument 1: {BAD_NAME}"),
        ("admin_addSlave", ["slave-2", "localhost"], "missing value for required argument 2"),
        ("admin_addSlave", ["", "localhost", 9002], f"invalid argument 0: {BAD_NAME}"),
        ("admin_addSlave", [".", "localhost", 9002], f"invalid argument 0: {BAD_NAME}"),
        ("admin_addSlave", ["s" * 65, "localhost", 9002], f"invalid argument 0: {BAD_NAME}"),
        ("admin_addSlave", ["slave-2\n", "localhost", 9002], f"invalid argument 0: {BAD_NAME}"),
        ("admin_addSlave", ["slave-2", "", 9002], f"invalid argument 1: {BAD_HOST}"),
        ("admin_addSlave", ["slave-2", "a host", 9002], f"invalid argument 1: {BAD_HOST}"),
        ("admin_addSlave", ["slave-2", "a/b", 9002], f"invalid argument 1: {BAD_HOST}"),
        ("admin_addSlave", ["slave-2", "h" * 254, 9002], f"invalid argument 1: {BAD_HOST}"),
        ("admin_addSlave", ["slave-2", ["localhost"], 9002], f"invalid argument 1: {BAD_HOST}"),
        ("admin_addSlave", ["slave-2", "localhost", 0], f"invalid argument 2: {BAD_PORT}"),
        ("admin_addSlave", ["slave-2", "localhost", 65_536], f"invalid argument 2: {BAD_PORT}"),
        (
            "admin_addSlave",
            ["slave-2", "localhost", -1],
            "invalid argument 2: expected a whole number",
        ),
        (
            "admin_addSlave",
            ["slave-2", "localhost", "9002"],
            "invalid argument 2: hex string with",
        ),
        ("admin_removeSlave", [None], "missing value for required argument 0"),
        ("admin_removeSlave", [{}], f"invalid argument 0: {BAD_NAME}"),
        ("admin_removeSlave", ["slave 1"], f"invalid argument 0: {BAD_NAME}"),
    ],
)
def test_what_is_malformed_reaches_nobody(
    door, cluster: OperatedCluster, method: str, arguments: list[Any], words: str
) -> None:
    refusal = door.refusal(method, *arguments)
    check_refused(cluster, refusal, INVALID_PARAMS, words)


@pytest.mark.parametrize(
    ("method", "arguments", "words"),
    [
        ("admin_reshard", [0], "0 is not a power of two"),
        ("admin_reshard", [5], "5 is not a power of two"),
        ("admin_reshard", [4], "4 shards can only be split into 8"),
        ("admin_reshard", [16], "4 shards can only be split into 8"),
        ("admin_moveShard", [4, "slave-1"], "there is no shard 4; the cluster has 4 shards"),
        (
            "admin_moveShard",
            [2**64 - 1, "slave-1"],
            f"there is no shard {2**64 - 1}; the cluster has 4 shards",
        ),
        ("admin_moveShard", [0, "nobody"], "there is no slave nobody; add it with admin_addSlave"),
        ("admin_moveShard", [0, "slave-0"], "shard 0 is already on slave-0"),
        ("admin_addSlave", ["slave-1", "localhost", 1], "there is already a slave slave-1"),
        (
            "admin_addSlave",
            ["x", "127.0.0.1", 9001],
            "another slave already listens on 127.0.0.1:9001",
        ),
        ("admin_removeSlave", ["nobody"], "there is no slave nobody"),
    ],
)
def test_what_makes_no_sense_is_refused_in_the_masters_words(
    door, cluster: OperatedCluster, method: str, arguments: list[Any], words: str
) -> None:
    refusal = door.refusal(method, *arguments)
    check_refused(cluster, refusal, REFUSED, words)


def test_one_shard_moves_at_a_time(door) -> None:
    door.request("admin_moveShard", 2, "slave-1")
    busy = {"code": REFUSED, "message": "shard 2 is moving to slave-1; wait until that is done"}
    assert door.refusal("admin_moveShard", 1, "slave-0") == busy
    assert door.refusal("admin_removeSlave", "slave-0") == busy


@pytest.mark.parametrize("name", ADMIN_METHODS)
def test_the_public_port_knows_none_of_them(cluster: OperatedCluster, name: str) -> None:
    assert Door(cluster, methods=METHODS).refusal(name)["code"] == NOT_FOUND
