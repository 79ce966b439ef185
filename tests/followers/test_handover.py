"""The chain changes hands: on purpose, after a loss, and after a restore."""

import pytest
from eth_account import Account

from cluster.network.keys import add_key
from tests.followers.clusters import (
    catch_up,
    check_kept,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    network_of,
    pay_at,
    paying,
    succeeds,
    wait_for_more,
)
from tests.patience import wait_for
from tests.processes.operator import Operator

pytestmark = pytest.mark.processes


def until_ready(follower):
    wait_for(
        lambda: not any(network_of(follower)[each] for each in ("trouble", "syncing")),
        "it isn't ready",
    )


def test_the_chain_is_handed_over_and_back_under_load(tmp_path):
    with (
        cluster_in(tmp_path, "first", *devnet_with(tmp_path)) as first,
        follower_of(first, tmp_path) as second,
    ):
        with paying(first, second) as receipts:
            for old, new in ((first, second), (second, first)):
                until_ready(new)
                succeeds(old, "handover", new.url)
                assert [network_of(each)["role"] for each in (old, new)] == [
                    "follower",
                    "producer",
                ]
                wait_for_more(receipts)
        catch_up(second, first)
        check_kept(receipts, first, second)


def test_the_owner_appoints_a_follower_once_the_producer_is_lost(tmp_path):
    owner, stranger = Account.create(), Account.create()
    for name, account in (("owner", owner), ("stranger", stranger)):
        (tmp_path / name).write_text(account.key.to_0x_hex() + "\r\n")
    with (
        cluster_in(tmp_path, "lost", *devnet_with(tmp_path, owner=owner.address)) as lost,
        follower_of(lost, tmp_path, name="heir") as heir,
        follower_of(lost, tmp_path, "--follow", heir.url) as other,
    ):
        pay_at(lost, 2)
        catch_up(heir, lost)
        lost.kill_everything()
        code, said = Operator(heir).run_script(
            "handover", "--owner-key", str(tmp_path / "stranger")
        )
        assert (code != 0, "not the signature of the owner" in " ".join(said.split())) == (
            True,
            True,
        ), said
        succeeds(heir, "handover", "--owner-key", str(tmp_path / "owner"))
        pay_at(other)
        catch_up(other, heir)
        assert network_of(other)["producer"] == network_of(heir)["candidate"]


def test_a_restored_producer_signs_nothing_until_it_has_caught_up_and_is_told_to(tmp_path):
    backup, signer = tmp_path / "backup", add_key(tmp_path / "chain.producer.key")
    with (
        cluster_in(
            tmp_path, "producer", *devnet_with(tmp_path, producer=f"0x{signer.hex()}")
        ) as producer,
        follower_of(producer, tmp_path) as follower,
    ):
        pay_at(producer)
        succeeds(producer, "backup", str(backup))
        pay_at(producer, 2)
        head = catch_up(follower, producer)
        producer.stop()
        restored = cluster_in(tmp_path, "restored")
        succeeds(
            restored, "restore", str(backup), "--slaves", "1", "--rpc-port", str(restored.port)
        )
        assert not (restored.data_dir / "producer.key").exists()
        (restored.data_dir / "producer.key").write_bytes(
            (producer.data_dir / "producer.key").read_bytes()
        )
        with restored:
            wait_for(
                lambda: "restored from a backup" in (network_of(restored)["trouble"] or ""),
                "no warning",
            )
            assert restored.rpc("qp_getSignedBlocks", head_of(restored) + 1, 1)["batch"] == ""
        with cluster_in(tmp_path, "restored", "--follow", follower.url) as restored:
            assert catch_up(restored, follower) >= head
            wait_for(
                lambda: Operator(restored).run_script("handover", "--resume")[0] == 0,
                "it doesn't resume",
            )
            pay_at(restored)
            assert restored.rpc("qp_getSignedBlocks", head + 1, 1)["batch"]
        with restored:
            assert network_of(restored)["role"] == "producer"
        with cluster_in(tmp_path, "restored", "--follow", producer.url) as restored:
            assert network_of(restored)["role"] == "follower"
