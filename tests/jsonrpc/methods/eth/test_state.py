"""eth_*: accounts, code and storage."""

from unittest.mock import AsyncMock

import pytest

from quarkparsec.chain.header import Header
from quarkparsec.errors import PrunedHistory
from quarkparsec.shard.queries.shard import Shard
from tests.jsonrpc.accounts import ALICE, BOB, CREATED, TOKEN, TOKEN_CODE, hash_of, text
from tests.jsonrpc.history import CREATED_CODE, NEXT_PAYMENT

CONTRACT = text(TOKEN)
STRANGER = "0x" + "99" * 20


@pytest.mark.parametrize("block", [(), ("latest",), ("pending",), (None,), ("0x2",)])
def test_the_block_may_be_left_out(door, block: tuple[object, ...]) -> None:
    assert door.request("eth_getBalance", text(BOB), *block) == "0x1"


def test_an_earlier_block_has_the_state_of_its_time(door) -> None:
    assert door.request("eth_getBalance", ALICE.address, "0x0") == hex(10**18)
    assert door.request("eth_getTransactionCount", ALICE.address, "0x1") == "0x3"
    codes = [door.request("eth_getCode", text(CREATED), block) for block in ("0x0", "0x1")]
    assert codes == ["0x", text(CREATED_CODE)]


def test_who_does_not_exist_has_nothing(door) -> None:
    assert door.request("eth_getBalance", STRANGER) == "0x0"
    assert door.request("eth_getTransactionCount", STRANGER) == "0x0"
    assert door.request("eth_getCode", STRANGER) == "0x"
    assert door.request("eth_getStorageAt", STRANGER, "0x0") == "0x" + "00" * 32


def test_the_pending_nonce_counts_the_pool_at_once(door) -> None:
    door.request("eth_sendRawTransaction", text(NEXT_PAYMENT))
    assert door.request("eth_getTransactionCount", ALICE.address, "latest") == "0x6"
    assert door.request("eth_getTransactionCount", ALICE.address, "pending") == "0x7"


def test_code_and_storage_of_a_contract(door) -> None:
    assert door.request("eth_getCode", CONTRACT, "latest") == text(TOKEN_CODE)
    word = "0x" + "00" * 31 + "07"
    assert door.request("eth_getStorageAt", CONTRACT, "0x2", "latest") == word
    assert door.request("eth_getStorageAt", CONTRACT, "0x" + "00" * 31 + "02") == word


@pytest.mark.parametrize("method", ["eth_getBalance", "eth_getCode", "eth_getTransactionCount"])
def test_state_of_a_block_that_does_not_exist_is_an_error(door, method: str) -> None:
    error = {"code": -32000, "message": "header not found"}
    assert door.refusal(method, STRANGER, "0x7f") == error


def test_a_proof_names_the_slots_that_were_asked(door) -> None:
    proof = door.request("eth_getProof", CONTRACT, ["0x2", "0x2"])
    assert [(slot["key"], slot["value"]) for slot in proof["storageProof"]] == [("0x2", "0x7")] * 2
    assert proof["codeHash"] == hash_of(TOKEN_CODE)
    assert hash_of(bytes.fromhex(proof["storageProof"][0]["proof"][0][2:])) == proof["storageHash"]
    state_root = door.request("eth_getBlockByNumber", "latest", False)["stateRoot"]
    assert hash_of(bytes.fromhex(proof["shardProof"][0][2:])) == state_root
    shard_header = Header.decode(bytes.fromhex(proof["shardHeader"][2:]))
    assert hash_of(bytes.fromhex(proof["accountProof"][0][2:])) == text(shard_header.state_root)


def keep_proofs_from(first: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let shards prove only their latest state, and those from block `first` on."""
    prove = Shard.prove

    def prove_if_kept(shard, recipient, slots, epoch, *roots):
        if epoch is not None and epoch < first:
            raise PrunedHistory(f"the state of block {epoch} is no longer kept")
        return prove(shard, recipient, slots, epoch, *roots)

    monkeypatch.setattr(Shard, "prove", prove_if_kept)


def test_proofs_exist_as_far_back_as_the_shard_can_go(door, monkeypatch) -> None:
    assert door.request("eth_getProof", CONTRACT, [], "0x1")["address"] == CONTRACT
    keep_proofs_from(2, monkeypatch)
    assert door.request("eth_getProof", CONTRACT, [], "0x2")["address"] == CONTRACT
    refusal = door.refusal("eth_getProof", CONTRACT, [], "0x1")
    assert refusal["code"] == 4444
    assert "--history.proofs" in refusal["message"]


def test_a_proof_without_its_state_names_no_option(door, chain):
    chain.node.request = AsyncMock(side_effect=PrunedHistory("no state"))
    refusal = door.refusal("eth_getProof", CONTRACT, [], "0x1")
    assert (refusal["code"], refusal["message"]) == (4444, "pruned history unavailable")


def test_the_latest_state_is_proven_even_if_the_shard_is_ahead_for_good(door, monkeypatch) -> None:
    keep_proofs_from(3, monkeypatch)
    assert door.request("eth_getProof", CONTRACT, [], "latest")["address"] == CONTRACT


def test_words_of_several_accounts_come_together(door) -> None:
    two, zero = "0x" + "00" * 31 + "02", "0x" + "00" * 32
    wanted = {CONTRACT: [two, "0x0"], STRANGER: [two]}
    words = {CONTRACT: ["0x" + "00" * 31 + "07", zero], STRANGER: [zero]}
    assert door.request("eth_getStorageValues", wanted, "latest") == words


def test_words_are_refused_if_they_are_none_or_too_many(door) -> None:
    empty = {"code": -32602, "message": "empty request"}
    assert door.refusal("eth_getStorageValues", {CONTRACT: []}) == empty
    many = {"code": -38026, "message": "too many slots (max 1024)"}
    assert door.refusal("eth_getStorageValues", {CONTRACT: ["0x1"] * 1025}) == many
