"""The chain changes hands: on purpose, after a loss, and after a restore."""

import json
from base64 import b64decode
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
import requests
from eth_account import Account

from cluster.backups.block_note import BlockNoteFile
from cluster.commands.producer.handover import _risk_of_resuming
from cluster.network.forwarding import SOURCE_WAIT_MS
from cluster.network.keys import add_key
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, PRUNED_HISTORY, UNAVAILABLE
from quarkparsec.network.block_range import BlockRange
from tests.patience import PATIENCE_S, wait_for
from tests.system.followers.clusters import (
    BOB,
    catch_up,
    check_kept,
    cluster_in,
    devnet_with,
    fails,
    follower_of,
    head_of,
    network_of,
    pay_at,
    paying,
    rich,
    run_script,
    sign,
    succeeds,
    wait_for_more,
)
from tests.system.followers.sources import changing, source
from tests.system.processes.failover import paused
from tests.system.processes.json_rpc import JsonRpc, Refused
from tests.system.processes.operator import Operator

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


def test_a_waiting_transaction_that_no_gateway_remembers_goes_to_the_new_producer(tmp_path):
    with cluster_in(tmp_path, "first", *devnet_with(tmp_path)) as first:
        waiting = first.rpc("eth_sendRawTransaction", sign(rich(), BOB, 1, 1))
        first.stop()
        first.start()
        with follower_of(first, tmp_path) as second:
            until_ready(second)
            succeeds(first, "handover", second.url)
            second.rpc("eth_sendRawTransaction", sign(rich(), BOB, 1, 0))
            wait_for(lambda: second.rpc("eth_getTransactionReceipt", waiting), "it is left behind")


def test_a_transaction_waits_for_a_slow_successor_that_would_still_forward_it_back(tmp_path):
    with (
        ThreadPoolExecutor(1) as wallet,
        cluster_in(tmp_path, "first", *devnet_with(tmp_path)) as first,
        follower_of(first, tmp_path) as second,
    ):
        waiting = first.rpc("eth_sendRawTransaction", sign(rich(), BOB, 1, 1))
        until_ready(second)
        successor = network_of(second)["candidate"]
        with paused(second, "slave-0"):
            Operator(first).request("admin_handOver", successor, second.url, 0)
            wait_for(
                lambda: "has a route" in (network_of(first)["trouble"] or ""), "it has a route"
            )
            sending = wallet.submit(first.rpc, "eth_sendRawTransaction", sign(rich(), BOB, 1, 0))
            assert not wait([sending], 1.5 * SOURCE_WAIT_MS / 1000).done
        assert sending.result()
        wait_for(lambda: second.rpc("eth_getTransactionReceipt", waiting), "it is left behind")


def test_a_waiting_transaction_is_offered_until_the_new_producer_can_take_it(tmp_path):
    """The first offers get no proper answer, and the next ones are refused for now."""
    busy, limited = ({"error": {"code": code}} for code in (UNAVAILABLE, LIMIT_EXCEEDED))
    refusals = [limited, limited, busy, busy, None, None]

    def refuse_at_first(request):
        if isinstance(request, list) and refusals:
            refusal = refusals.pop()
            yield json.dumps(
                refusal and [{"id": each["id"], **refusal} for each in request]
            ).encode()
        else:
            yield from changing(second.url)(request)

    with (
        cluster_in(tmp_path, "first", *devnet_with(tmp_path)) as first,
        follower_of(first, tmp_path) as second,
        source(refuse_at_first) as url,
    ):
        waiting = first.rpc("eth_sendRawTransaction", sign(rich(), BOB, 1, 1))
        until_ready(second)
        succeeds(first, "handover", url)
        second.rpc("eth_sendRawTransaction", sign(rich(), BOB, 1, 0))
        wait_for(lambda: second.rpc("eth_getTransactionReceipt", waiting), "it is left behind")
    assert not refusals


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
        assert network_of(heir)["candidate"] in succeeds(other, "verify", "--account", BOB)


def chain_with_owner(folder):
    """The flags for a new chain, and the command with which its owner appoints a cluster."""
    owner = Account.create()
    (folder / "owner").write_text(owner.key.to_0x_hex())
    signer = add_key(folder / "chain.producer.key")
    chain = devnet_with(folder, owner=owner.address, producer=f"0x{signer.hex()}")
    return chain, ("handover", "--owner-key", str(folder / "owner"))


def test_a_producer_behind_another_follower_is_deposed_only_once_it_is_lost(tmp_path):
    chain, appoint = chain_with_owner(tmp_path)
    with (
        cluster_in(tmp_path, "old", *chain) as old,
        source(lambda request: changing(urls[-1])(request)) as back,
    ):
        urls = [old.url]
        with (
            follower_of(old, tmp_path, "--follow", back, name="middle") as middle,
            follower_of(middle, tmp_path, name="heir") as heir,
        ):
            urls.append(heir.url)  # so the two followers follow each other
            pay_at(heir)
            catch_up(heir, old)
            assert "a route to the producer" in fails(heir, *appoint)
            old.kill_everything()
            catch_up(heir, middle)
            succeeds(heir, *appoint)
            pay_at(heir)


def test_a_deposed_producer_and_its_follower_stop_and_join_the_new_one_after_a_rewind(tmp_path):
    chain, appoint = chain_with_owner(tmp_path)
    with (
        cluster_in(tmp_path, "old", *chain) as old,
        follower_of(old, tmp_path, name="heir") as heir,
        follower_of(old, tmp_path, "--follow", heir.url, name="ahead") as ahead,
    ):
        succeeds(old, "change_rules", "--gas-limit", "20000000", "--at-block", "500", "--yes")
        common = catch_up(heir, old)
        heir.stop()
        pay_at(old, 2)
        last = catch_up(ahead, old)
        (lost,) = old.rpc("eth_getBlockByNumber", hex(last), False)["transactions"]
        old.stop()
        assert "would sign two histories" in fails(old, "rewind", str(common))
        heir.start()
        assert f"has blocks {common + 1} to {last}" in fails(heir, *appoint)
        assert "withdrawn: for block 500" in succeeds(heir, *appoint, "--force")
        wait_for(lambda: head_of(heir) > common, "no block records the appointment")
        assert heir.rpc("qp_getRules")["upcoming"] == []

        old.start()
        for each in (ahead, old):
            wait_for(lambda each=each: network_of(each)["lostFrom"], "it isn't told")
            assert network_of(each)["tenure"] == network_of(heir)["tenure"]
            assert requests.get(f"{each.url}/health", timeout=PATIENCE_S).status_code == 503
            with pytest.raises(Refused, match=f"blocks from {common + 1} on are lost"):
                JsonRpc(each.url).request("eth_getTransactionReceipt", lost)
        assert "the chain has a later producer" in fails(old, "handover", "--resume")
        verify = "--genesis", chain[1], "--account", BOB, "--url"
        assert run_script("verify", *verify, old.url, "--url", heir.url)[0] == 0

        assert "in use" in fails(ahead, "rewind")
        ahead.stop()
        old.stop()
        assert "keeps orphaned blocks" in succeeds(ahead, "rewind", str(last - 1), "--dry-run")
        said = [succeeds(each, "rewind") for each in (ahead, old)]
        assert [(lost in each, "this cluster would produce as" in each) for each in said] == [
            (True, False),
            (True, True),
        ]
        given_up = BlockNoteFile(old.data_dir).read().given_up
        assert [block.number for block in given_up] == [*range(common + 1, last + 1)]
        ahead.start()
        for raw in (old.data_dir / "rewound-1.txt").read_text().split():
            heir.rpc("eth_sendRawTransaction", raw)
        wait_for(lambda: heir.rpc("eth_getTransactionReceipt", lost), "it isn't executed again")
        with cluster_in(tmp_path, "old", "--follow", heir.url) as old:
            for each in (ahead, old):
                catch_up(each, heir)
                assert network_of(each)["lostFrom"] is None
            succeeds(old, "audit", "--all")


def test_a_follower_that_is_rewound_into_a_range_can_be_the_only_source_of_a_new_one(tmp_path):
    chain, appoint = chain_with_owner(tmp_path)
    with cluster_in(tmp_path, "old", *chain) as old, follower_of(old, tmp_path) as heir:
        pay_at(old)
        common = catch_up(heir, old)
    ahead = follower_of(old, tmp_path, "--follow", heir.url, name="ahead")
    with old:  # after a restart, it no longer has the range that the heir has got
        pay_at(old)
        with ahead:
            catch_up(ahead, old)
            signed = BlockRange.unpack(b64decode(ahead.rpc("qp_getSignedRoot", common)))
            assert len(signed.roots) == 2, "only the signature of a lost block vouches for it"
    with heir:
        succeeds(heir, *appoint, "--force")
        wait_for(lambda: head_of(heir) > common, "no block records the appointment")
        succeeds(ahead, "rewind", str(common))
        with ahead, follower_of(ahead, tmp_path, name="new") as new:
            catch_up(new, heir)


def having_pruned(url):
    """An `answer` that asks a real node for everything but blocks."""

    def answer(request):
        if request["method"] == "qp_getSignedBlocks":
            error = {"code": PRUNED_HISTORY, "message": "pruned history unavailable"}
            yield json.dumps({"id": request["id"], "error": error}).encode()
        else:
            yield from changing(url)(request)

    return answer


@pytest.mark.parametrize("passing_on", [changing, having_pruned])
def test_a_deposed_producer_is_told_so_although_the_heir_has_more_blocks(tmp_path, passing_on):
    chain, appoint = chain_with_owner(tmp_path)
    with cluster_in(tmp_path, "old", *chain) as old:
        with follower_of(old, tmp_path) as heir:
            pay_at(old)
            common = catch_up(heir, old)
        pay_at(old)
    with heir, source(passing_on(heir.url)) as url:
        succeeds(heir, *appoint, "--force")
        wait_for(lambda: head_of(heir) > common, "no block records the appointment")
        pay_at(heir, 2)
        with cluster_in(tmp_path, "old", "--follow", url) as old:
            lost_from = wait_for(lambda: network_of(old)["lostFrom"], "it isn't told")
    assert int(lost_from, 16) == common + 1
    succeeds(old, "rewind")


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
        saved = head_of(producer)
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
            risk = _risk_of_resuming(AdminStatus.read(Operator(restored).request("admin_status")))
            assert f"backup of block {saved}," in risk
            assert "whatever the number" in risk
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
