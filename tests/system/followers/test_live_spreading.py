"""A running chain adopts the rule and spreads its token. Answers stay right at every block, on every copy."""

import json
import os
import shutil
import signal
from functools import partial

import pytest
import requests
from eth_utils import to_checksum_address

from cluster.commands.auditing.command import main as audit
from cluster.commands.backups.backup import main as backup
from cluster.commands.operating.change_rules import main as change_rules
from cluster.commands.operating.spread import main as spread
from cluster.commands.operating.status import main as status
from cluster.commands.producer.rewind import main as rewind
from cluster.disk.faults import DISK_RESERVE_BYTES
from tests.cluster.commands.backups.restoring import restored, run
from tests.cluster.devnet import DEVNET
from tests.patience import PATIENCE_S, wait_for
from tests.simulation.contracts import labelled
from tests.system.faults.damage import fill, small_disk
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    pay_at,
)
from tests.system.followers.spreading import (
    BRAKE,
    HOLDERS,
    Token,
    has_reached,
    launcher_with_brake,
)
from tests.system.processes.failover import leader, replace_leader
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster
from tests.system.processes.wallet import recipient
from tests.system.processes.web3_wallets import FEES, send

pytestmark = pytest.mark.processes


def allow(producer, coin):
    here = "--data-dir", producer.data_dir
    assert "--live-spreading" in run(spread, *here, coin.address, status=1)
    assert "may be spread" in run(change_rules, *here, "--live-spreading", "--yes")
    wait_for(
        lambda: pay_at(producer) or producer.rpc("qp_getRules")["liveSpreading"],
        "the change never holds",
    )
    assert "has no code" in run(spread, *here, HOLDERS[1].address, status=1)
    for address in (coin.address, HOLDERS[1].address):
        run(spread, *here, address, "--exempt")
    assert "is exempt" in run(spread, *here, coin.address, status=1)
    run(spread, *here, coin.address, "--no-exempt")


def test_every_way_into_a_chain_works_in_the_middle_of_spreading(tmp_path):
    brakes = {stage: tmp_path / f"sitecustomize.py.{stage}" for stage in ("copying", "clearing")}
    for brake in brakes.values():
        brake.touch()
    with cluster_in(
        tmp_path, "producer", *devnet_with(tmp_path), installed=launcher_with_brake(tmp_path)
    ) as producer:
        coin, operator, here = (
            Token(producer),
            Operator(producer),
            ("--data-dir", producer.data_dir),
        )
        allow(producer, coin)
        first, pivots = head_of(producer), {}
        operator.request("admin_spreadContract", coin.address)
        for stage, brake in brakes.items():
            wait_for(
                lambda stage=stage: coin.pay(producer) or has_reached(producer, stage),
                f"no {stage}",
            )
            if stage == "copying":
                operator.reshard(4)
                operator.wait_until_swept()
            for _ in HOLDERS:
                coin.pay(producer)
            assert "because an operator" in " ".join(run(status, *here).split())
            coin.check_export_and_light_client(producer, tmp_path / f"{stage}.json")
            run(backup, *here, tmp_path / f"{stage}.backup")
            with follower_of(producer, tmp_path, "--sync", "snap", name=stage) as joined:
                coin.pay(producer)
                pivots[joined] = catch_up(joined, producer)
            brake.unlink()
        assert "is spread" in run(spread, *here, coin.address)
        for number in range(first, head_of(producer) + 1):
            coin.check(producer, number)
        coin.check_traces(producer)
        run(audit, *here, "--all")
        for joined in pivots:
            with joined:
                catch_up(joined, producer)
        joined, pivot = next(iter(pivots.items()))
        run(rewind, pivot, "--data-dir", joined.data_dir, "--yes")
        with joined:
            coin.check(joined, catch_up(joined, producer))
    with restored(tmp_path / "copying.backup", tmp_path / "restored") as again:
        assert f"{HOLDERS[1].address.lower()} is exempt" in run(
            spread, "--data-dir", again.data_dir
        )
        coin.transfers = [sent for sent in coin.transfers if sent[0]["blockNumber"] < pivot]
        Operator(again).request("admin_resume")
        run(spread, "--data-dir", again.data_dir, coin.address)
        assert "part" in coin.check(again, head_of(again))["storageProof"][0]


def test_the_command_warns_of_contracts_that_a_call_or_a_transaction_has_walked(tmp_path):
    called, sent_to, untouched = (to_checksum_address(bytes([at]) * 20) for at in (81, 82, 83))
    links = {hex(slot): hex(slot + 1) for slot in range(1, 601)}
    book = {"code": "0x" + labelled("1 :next SLOAD DUP1 @next JUMPI").hex(), "storage": links}
    alloc = json.loads(DEVNET.read_bytes())["alloc"] | dict.fromkeys(
        (called, sent_to, untouched), book
    )
    flags = devnet_with(tmp_path, alloc=alloc, live_spreading=True)
    with cluster_in(tmp_path, "producer", *flags) as producer:
        here = "--data-dir", producer.data_dir
        producer.rpc("eth_call", {"to": called}, "latest")
        send(producer.web3(), HOLDERS[0], to=sent_to, gas=2_000_000, **FEES)
        wait_for(
            lambda: (
                producer.rpc("qp_getCluster")["spreading"]["walked"]
                == [called.lower(), sent_to.lower()]
            ),
            "the master doesn't know both walks",
        )
        assert f"won't spread {called.lower()}, {sent_to.lower()}" in run(spread, *here)
        for address in called, untouched:
            said = run(spread, *here, address)
            assert ("warning" in said, "is spread" in said) == (address == called, True)
        assert f"won't spread {sent_to.lower()}, where" in run(spread, *here)


def test_a_full_disk_of_a_slave_pauses_the_spreading(tmp_path):
    (brake := tmp_path / "sitecustomize.py.copying").touch()
    flags, launcher = devnet_with(tmp_path), launcher_with_brake(tmp_path)
    with cluster_in(tmp_path, "producer", *flags, installed=launcher) as producer:
        allow(producer, coin := Token(producer))
    here, disk = ("--data-dir", producer.data_dir), producer.data_dir / "slave-0"
    kept = disk.rename(tmp_path / "kept")
    disk.mkdir()

    def now():
        return producer.rpc("qp_getCluster")["spreading"]["current"]

    with small_disk(disk):
        shutil.copytree(kept, disk, dirs_exist_ok=True)
        with producer:
            Operator(producer).request("admin_spreadContract", coin.address)
            wait_for(lambda: has_reached(producer, "copying"), "no copying")
            filler = fill(disk, DISK_RESERVE_BYTES // 2)
            wait_for(lambda: now()["waitsFor"] == "room on the disk of slave-0", "no reason")
            paused = now()
            brake.unlink()
            run(change_rules, *here, "--no-live-spreading", "--yes")  # this takes a block
            assert now() == paused
            metrics = requests.get(f"{producer.url}/metrics", timeout=PATIENCE_S).text
            assert 'quarkparsec_spreading{stage="copying"} 1.0' in metrics
            assert f"quarkparsec_spreading_percent {int(paused['percent'], 16)}.0" in metrics
            filler.unlink()
            wait_for(lambda: now() is None, "it doesn't go on")
            assert "part" in coin.check(producer, head_of(producer))["storageProof"][0]


def test_the_percentage_of_an_array_is_right_on_a_follower_and_after_a_restart(tmp_path):
    array, length = "0x" + "a1" * 20, 4_000
    account = {"code": "0x00", "storage": {hex(slot): "0x1" for slot in range(length)}}
    alloc = json.loads(DEVNET.read_bytes())["alloc"] | {array: account}
    flags = devnet_with(tmp_path, alloc=alloc, live_spreading=True)
    halfway = BRAKE.replace("bytes([102])", f"({length // 2}).to_bytes(32)")
    brakes = {stage: tmp_path / f"sitecustomize.py.{stage}" for stage in ("copying", "clearing")}
    for brake in brakes.values():
        brake.touch()

    def is_halfway(cluster, stage):
        now = cluster.rpc("qp_getCluster")["spreading"]["current"]
        return now and now["stage"] == stage and 45 <= int(now["percent"], 16) <= 65

    launcher = launcher_with_brake(tmp_path, halfway)
    with cluster_in(tmp_path, "producer", *flags, installed=launcher) as producer:
        Operator(producer).request("admin_spreadContract", array)
        wait_for(partial(is_halfway, producer, "copying"), "the copying isn't shown")
        brakes["copying"].unlink()
        pay_at(producer)
        wait_for(partial(is_halfway, producer, "clearing"), "the clearing isn't shown")
    with producer, follower_of(producer, tmp_path) as follower:
        catch_up(follower, producer)
        for cluster in (producer, follower):
            wait_for(partial(is_halfway, cluster, "clearing"), "the percentage is lost")


def replace_shard_leader(cluster, shard_id):
    def holder():
        return Operator(cluster).holders()[shard_id]

    old = holder()
    pid = cluster.pid(old)
    with cluster.launcher_paused():
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda: holder() != old, f"{old} still leads")
    wait_for(lambda: cluster.pid(old) != pid, f"{old} was not started again")


def is_whole(cluster):
    shards = cluster.rpc("qp_getCluster")["shards"]
    states = {replica["state"] for shard in shards for replica in shard["replicas"]}
    return states <= {"leading", "following"} and leader(cluster)


def test_a_spreading_outlasts_failovers_and_the_pruning_of_its_first_blocks(tmp_path):
    brakes = {stage: tmp_path / f"sitecustomize.py.{stage}" for stage in ("copying", "clearing")}
    for brake in brakes.values():
        brake.touch()
    flags = *devnet_with(tmp_path), "--replicas", "3", "--keep-blocks", "32"
    with RunningCluster(
        tmp_path / "data", *flags, installed=launcher_with_brake(tmp_path)
    ) as cluster:
        leader(cluster)
        allow(cluster, coin := Token(cluster))
        Operator(cluster).request("admin_spreadContract", coin.address)
        for stage, brake in brakes.items():
            wait_for(lambda stage=stage: has_reached(cluster, stage), f"no {stage}")
            reached = head_of(cluster)
            for fail_over in (
                partial(replace_shard_leader, shard_id=recipient(HOLDERS[0])[-1] % 2),
                replace_leader,
            ):
                coin.pay(cluster)
                fail_over(cluster)
                wait_for(lambda: is_whole(cluster), "a replica stays away")
            wait_for(
                lambda reached=reached: coin.pay(cluster) or oldest_block(cluster) > reached,
                "nothing is pruned",
            )
            coin.check(cluster, head_of(cluster))
            brake.unlink()
        wait_for(lambda: not cluster.rpc("qp_getCluster")["spreading"]["current"], "no end")
        coin.check_export_and_light_client(cluster, tmp_path / "spread.json")
        assert "part" in coin.check(cluster, head_of(cluster))["storageProof"][0]
        run(audit, "--data-dir", cluster.data_dir, "--all")


def oldest_block(cluster):
    return int(cluster.rpc("eth_capabilities")["blocks"]["oldestBlock"], 16)
