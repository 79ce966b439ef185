"""qp_*: the parts of a sharded chain that Ethereum doesn't have."""

import pytest

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.rules import LATEST_REVISION, RuleChange
from quarkparsec.operator_limits import Limits
from quarkparsec.types import home_key
from quarkparsec.wire.load import BusyContract, BusySlot, Limit, LoadReport
from quarkparsec.wire.network import NetworkStatus
from tests.jsonrpc.accounts import (
    BOB,
    CAROL,
    CHAIN_ID,
    KEY,
    PLACED,
    RELAY,
    TOKEN,
    hash_of,
    sign,
    text,
)
from tests.jsonrpc.history import BLOCKS, NEXT_PAYMENT, PAYMENT, RELAYED, REVERTED


def test_the_cluster_tells_its_shards_and_slaves(door) -> None:
    cluster = door.request("qp_getCluster")
    assert (cluster["shardCount"], cluster["epoch"]) == ("0x4", "0x2")
    assert [shard["shardId"] for shard in cluster["shards"]] == ["0x0", "0x1", "0x2", "0x3"]
    assert cluster["slaves"][1] == {"name": "slave-1", "connected": True}
    blocks = [door.request("eth_getBlockByNumber", number, False) for number in BLOCKS]
    burnt = sum(int(block["gasUsed"], 16) * int(block["baseFeePerGas"], 16) for block in blocks)
    assert int(cluster["supply"], 16) == 2 * 10**18 + 1 - burnt


def test_the_cluster_tells_of_a_slave_that_is_away(stub_door) -> None:
    assert stub_door.request("qp_getCluster")["slaves"][1] == {
        "name": "slave-1",
        "connected": False,
    }


def test_a_shard_block_tells_which_keys_its_transactions_ran_under(door, chain) -> None:
    block = door.request("qp_getShardBlock", 3, "0x2")
    assert block["shardId"] == "0x3"
    assert block["hash"] == text(chain.node.head().summaries[3].block_hash)
    (relayed,) = block["transactions"]
    assert (relayed["hash"], int(relayed["toShardKey"], 16)) == (hash_of(RELAYED), home_key(RELAY))


def test_the_epoch_is_the_latest_if_none_is_named(door) -> None:
    assert door.request("qp_getShardBlock", "0x3") == door.request(
        "qp_getShardBlock", "0x3", "0x2"
    )


def test_a_shard_that_was_carried_over_has_no_block(door, chain) -> None:
    chain.mine()
    assert door.request("qp_getShardBlock", "0x3", "0x3") is None
    assert door.request("qp_getShardBlock", "0x3", "0x7f") is None


def test_a_shard_that_does_not_exist_is_an_error(door) -> None:
    error = {"code": -32602, "message": "no such shard: there are 4"}
    assert door.refusal("qp_getShardBlock", "0x4", "latest") == error


# --- the load


def test_the_load_names_contracts_slots_and_holders(stub_door, stub) -> None:
    token, bob = "0x" + TOKEN.hex(), "0x" + BOB.hex()
    rows = (
        BusyContract(TOKEN, 30, 750, (0, 3), BusySlot(TOKEN + b"\xee" * 32, BOB, 500)),
        BusyContract(b"", 2, 250, (1,), BusySlot(BOB, b"", 100)),
    )
    stub.load = LoadReport(Limit.SLOT, "No.", rows, payments=5, busy_ms=2_900)
    load = stub_door.request("qp_getLoad")
    first, others = load.pop("contracts")
    counts = {"calls": "0x20", "payments": "0x5", "busySeconds": "0x3"}
    assert load == {"limit": "slot", "advice": "No.", **counts}
    assert first == {
        "address": token,
        "calls": hex(30),
        "microseconds": hex(750),
        "percent": hex(75),
        "shards": ["0x0", "0x3"],
        "slot": {
            "address": token,
            "key": "0x" + "ee" * 32,
            "holder": bob,
            "percent": hex(50),
            "name": f"the entry of {bob} in {token}",
        },
    }
    assert (others["address"], others["slot"]["key"], others["slot"]["holder"]) == (None,) * 3


def test_a_node_that_measures_no_load_says_why(door, stub_door, stub) -> None:
    stub.network.status = NetworkStatus(follows=True)
    of_follower, of_development = stub_door.request("qp_getLoad"), door.request("qp_getLoad")
    assert of_follower["limit"] == of_development["limit"] == "unknown"
    assert "ask the producer" in of_follower["advice"]
    assert "development chain" in of_development["advice"]


# --- addresses and keys


def address(recipient: str, key: int) -> str:
    return f"{recipient}{key:08x}"


def test_an_address_has_the_money_of_its_key_only(door) -> None:
    assert door.request("qp_getBalance", address(CAROL.address, KEY), "latest") == hex(10**18)
    assert door.request("qp_getBalance", address(CAROL.address, KEY + 4)) == "0x0"
    assert door.request("qp_getBalance", address(text(BOB), KEY)) == "0x0"


def test_the_nonce_is_the_entrys_and_pending_counts_the_pool(door, chain) -> None:
    chain.send(sign(CAROL, nonce=3, chainId=key_chain_id(CHAIN_ID, KEY)))
    for key in (KEY, KEY + 4):
        asked = "qp_getTransactionCount", address(CAROL.address, key)
        assert [door.request(*asked, tag) for tag in ("latest", "pending")] == ["0x3", "0x4"]
    assert door.request("qp_getTransactionCount", address(text(BOB), KEY)) == "0x0"


def test_an_address_has_24_bytes(door) -> None:
    words = "invalid argument 0: hex string has length 40, want 48"
    for method in ("qp_getBalance", "qp_getTransactionCount"):
        error = door.refusal(method, "0x" + BOB.hex())
        assert error == {"code": -32602, "message": words}


def test_a_recipient_is_found_under_its_key_and_in_its_shard(door) -> None:
    assert door.request("qp_getAddress", text(PLACED)) == {
        "address": address(text(PLACED), KEY),
        "shardKey": "0xa0b0c0d",
        "shardId": "0x1",
    }
    assert door.request("qp_getAddress", text(BOB))["address"] == address(text(BOB), 0xB0B0B0B0)


def test_a_random_key_is_what_the_machine_draws(door, chain) -> None:
    chain.node.entropy = lambda: bytes(range(3, 35))
    assert door.request("qp_chooseKey", "random") == {"shardKey": "0x3040506", "shardId": "0x2"}


def test_a_recipients_key_is_its_home_key(door) -> None:
    chosen = door.request("qp_chooseKey", "recipient", "0x" + BOB.hex())
    assert chosen == {"shardKey": hex(home_key(BOB)), "shardId": hex(home_key(BOB) % 4)}


def test_a_networks_key_is_that_of_the_caller(door) -> None:
    door.network_address = "203.0.113.1"
    assert door.request("qp_chooseKey", "network") == {"shardKey": "0x17100cb", "shardId": "0x3"}


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        ((), -32602, "missing value for required argument 0"),
        (("dice",), -32602, "invalid argument 0: expected one of random, recipient, network"),
        ((["random"],), -32602, "invalid argument 0: expected one of random, recipient, network"),
        (("recipient",), -32602, "missing value for required argument 1"),
        (("recipient", "0x1"), -32602, "invalid argument 1: hex string has length 1, want 40"),
        (("network",), -32000, "the caller's network address is not known"),
    ],
)
def test_a_key_is_not_chosen_by_what_is_no_choice(
    door, arguments: tuple[object, ...], code: int, words: str
) -> None:
    door.network_address = ""
    error = door.refusal("qp_chooseKey", *arguments)
    assert error["code"] == code
    assert error["message"].startswith(words)


# --- tickets


def test_a_transaction_shows_its_ticket_and_its_place_in_the_serial_order(door) -> None:
    shown = door.request("qp_getTicket", hash_of(REVERTED))
    assert (shown["status"], shown["shardId"], shown["ticket"]) == ("committed", "0x2", "0x2")
    assert (shown["fingerprint"]["epoch"], shown["fingerprint"]["lane"]) == ("0x2", "0x2")


def test_a_transaction_of_the_first_lane_has_no_ticket(stub_door) -> None:
    shown = stub_door.request("qp_getTicket", hash_of(PAYMENT))
    assert (shown["status"], shown["ticket"]) == ("committed", None)
    assert shown["fingerprint"] == {"epoch": "0x1", "lane": "0x1", "n": "0x0"}


def test_a_transaction_that_waits_has_no_ticket_yet(door, chain) -> None:
    chain.send(NEXT_PAYMENT)
    assert door.request("qp_getTicket", hash_of(NEXT_PAYMENT))["status"] == "pending"


def test_an_unknown_transaction_has_no_ticket(door) -> None:
    assert door.request("qp_getTicket", "0x" + bytes(32).hex()) is None


def test_each_block_has_its_rules_and_the_changes_to_come(stub_door, stub) -> None:
    stub.seal_true(RuleChange(4, gas_limit=2**25))
    old = {
        "since": "0x0",
        "trueBlocks": False,
        "revision": "0x0",
        "fork": "prague",
        "gasLimit": hex(30_000_000),
        "transactionGasLimit": hex(2**24),
        "coinbase": "0x" + "00" * 20,
        "codeSizeLimit": hex(24_576),
        "senders": [],
        "deployers": [],
        "spreadContracts": False,
        "baseFeeDoublingSeconds": "0x0",
        "minBaseFee": "0x0",
        "fixedBaseFee": "0x0",
        "deniedSenders": [],
        "senderRoles": False,
        "deployerRoles": False,
        "reserveRefills": "0x0",
        "directMints": False,
        "childrenAtHome": False,
        "liveSpreading": False,
        "collectBaseFee": False,
        "roleAdmins": [],
        "members": [],
        "threshold": "0x0",
        "nextProposal": "0x1",
        "upcoming": [],
    }
    assert stub_door.request("qp_getRules", "0x2") == old
    upcoming = [{"atBlock": "0x4", "gasLimit": hex(2**25)}]
    true = old | {"trueBlocks": True, "revision": hex(LATEST_REVISION)}
    assert stub_door.request("qp_getRules") == true | {"since": "0x3", "upcoming": upcoming}
    assert stub_door.request("qp_getRules", "pending") == true | {
        "since": "0x4",
        "gasLimit": hex(2**25),
    }
    assert stub_door.request("qp_getRules", "0x4") is None


@pytest.mark.parametrize("choice", ["random", "network"])
def test_a_recipient_is_refused_where_it_would_not_count(door, choice: str) -> None:
    error = door.refusal("qp_chooseKey", choice, "0x" + BOB.hex())
    assert error["message"] == f'invalid argument 1: "{choice}" takes no recipient'


def test_the_status_of_the_index_is_that_of_the_slowest_shard(stub_door, stub):
    shown = {"enabled": True, "complete": False, "percent": hex(70), "untracedBlocks": hex(6)}
    assert stub_door.request("qp_getIndexStatus") == shown
    stub.limits = Limits(is_index_disabled=True)
    assert stub_door.request("qp_getIndexStatus") == shown | {"enabled": False, "percent": "0x0"}
