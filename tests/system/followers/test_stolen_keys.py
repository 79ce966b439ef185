"""Real clusters need no producer's word to join, and replace a producer that goes on."""

import re

import pytest

from tests.patience import wait_for
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    log_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import (
    KEYS,
    approve,
    give_key,
    listed,
    signatures,
    until_finalized,
)
from tests.system.followers.sources import source
from tests.system.processes.operator import Operator
from tests.system.processes.wallet import rich

pytestmark = pytest.mark.processes


def test_a_pruned_chain_gets_members_whose_certificates_let_others_join_without_the_producer(
    tmp_path,
):
    genesis = devnet_with(tmp_path, shard_count=1, min_epoch_ms=0)
    with cluster_in(tmp_path, "producer", *genesis, "--keep-blocks", "32") as producer:
        pay_at(producer, 40)
        succeeds(producer, "change_rules", "--add-member", f"a={KEYS['a'].address}")
        pay_at(producer)
        with follower_of(producer, tmp_path, "--sync", "snap", name="member") as member:
            catch_up(member, producer)
            give_key(member, "a")
            wait_for(
                lambda: producer.rpc("qp_exchangeLandmarkSignatures")["signatures"],
                "no landmarks are signed",
            )
            pay_at(producer, 2)
            head = until_finalized(producer, member)
            succeeds(producer, "audit")
            producer.stop()
            with follower_of(member, tmp_path, "--sync", "snap") as follower:
                assert catch_up(follower, member) == until_finalized(follower) == head
                assert follower.rpc("eth_getBalance", BOB, "finalized") == hex(43)
                (warning,) = log_of(follower).split("Warning: ")[1:]
                assert warning.startswith("the genesis file names no members")
                succeeds(follower, "backup", str(tmp_path / "backup"))
                anchor = member.rpc("eth_getBlockByNumber", "finalized", False)["hash"]
                flags = "--sync", "snap", "--anchor", anchor
                with follower_of(follower, tmp_path, *flags, name="third") as third:
                    assert catch_up(third, member) == until_finalized(third)
                    assert "Warning" not in log_of(third)
    code, said = run_script(
        "restore", tmp_path / "backup", "--data-dir", tmp_path / "restored", "--anchor", anchor
    )
    assert (code, f"certified its blocks up to {head} Note" in said) == (0, True), said


def test_members_replace_a_key_and_then_a_producer_that_goes_on(tmp_path):
    genesis = devnet_with(tmp_path, shard_count=1, members=listed("a"), owner=None)
    with cluster_in(tmp_path, "producer", *genesis) as producer:
        pay_at(producer, value=15 * 10**17)
        (paid,) = producer.rpc("eth_getBlockByNumber", "latest", False)["transactions"]
        approve(producer, "a", "--producer", "new")
        log = producer.data_dir / "logs" / "master-0.log"
        wait_for(lambda: "key can be deleted" in log.read_text(), "the old key is still needed")
        keys = producer.data_dir / "producer.key"
        keys.write_text(keys.read_text().splitlines()[-1])
        pay_at(producer)
        with follower_of(
            producer, tmp_path, "--sync", "snap"
        ) as member:  # nothing is certified yet
            head = catch_up(member, producer)
            give_key(member, "a")
            _, said = Operator(member).run_script("handover", "--appoint", "--force")
            assert f"pause --resume --data-dir {member.data_dir}`" in said
            pay_at(producer, 2)
            signed = signatures(re.search("QuarkParsec chain.*", said)[0], "a")
            assert f"from block {head + 1} on" in succeeds(member, "handover", "--force", *signed)
            pay_at(member)
            until_finalized(member)
            wait_for(lambda: network_of(producer)["role"] == "follower", "the thief isn't deposed")
            _check_receipt(member, genesis, paid, tmp_path / "receipt.json")


def _check_receipt(node, genesis, paid, path):
    anchor = "--anchor", node.rpc("eth_getBlockByNumber", "finalized", False)["hash"]
    code, said = run_script(
        "verify", *genesis, "--url", node.url, "--receipt", paid, "--save", path
    )
    payment = f"from {rich().address} to {BOB} value {15 * 10**17} wei (1.5 ether)".lower()
    assert (code, payment in said) == (0, True), said
    assert run_script("verify", path, *genesis, "--url", node.url, *anchor)[0] == 0
    code, said = run_script(
        "verify", path, *genesis, "--url", node.url, "--anchor", "0x" + "11" * 32
    )
    assert (code, "no node serves the block of --anchor" in said) == (2, True), said


def test_an_heir_gets_back_to_the_history_that_the_members_have_certified_instead(tmp_path):
    genesis = devnet_with(tmp_path, shard_count=1, members=listed("a"), owner=None)
    with cluster_in(tmp_path, "producer", *genesis) as producer:
        pay_at(producer)
        with follower_of(producer, tmp_path) as heir:
            catch_up(heir, producer)
            _, said = Operator(heir).run_script("handover", "--appoint", "--force")
        give_key(producer, "a")
        pay_at(producer, 4)
        until_finalized(producer)
        with (
            source(lambda _: [b""]) as nobody,
            cluster_in(tmp_path, "follower", "--follow", nobody) as heir,
        ):
            succeeds(
                heir,
                "handover",
                "--force",
                *signatures(re.search("QuarkParsec chain.*", said)[0], "a"),
            )
            pay_at(heir)
        with follower_of(producer, tmp_path) as heir:
            wait_for(
                lambda: "history is lost" in str(network_of(heir)["trouble"]), "it doesn't notice"
            )
        succeeds(heir, "rewind", "--yes")
        with follower_of(producer, tmp_path) as heir:
            assert catch_up(heir, producer) == until_finalized(heir)
