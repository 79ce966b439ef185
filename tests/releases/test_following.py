"""Clusters of this release and of earlier ones follow each other, as far as they can."""

import pytest

from quarkparsec.chain.rules import LATEST_REVISION
from tests.patience import wait_for
from tests.releases.last_release import EARLIER, LAST, OLD, REVISIONS
from tests.releases.stored import unpack
from tests.system.followers.clusters import (
    catch_up,
    cluster_in,
    devnet_with,
    follower_of,
    head_of,
    launcher_of,
    log_of,
    network_of,
    pay_at,
    run_script,
    succeeds,
)
from tests.system.followers.members import approve, listed
from tests.system.processes.history import first_kept
from tests.system.processes.operator import Operator
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes

AS_BEFORE = {"base_fee_doubling_s": None, "confirmations": None}
"""Earlier releases refuse a genesis file with these fields."""


def revision_of(cluster, number):
    return int(cluster.rpc("qp_getRules", hex(number))["revision"], 16)


@pytest.mark.parametrize(
    ("release", "code"), [(OLD, "old_code"), (EARLIER, "earlier_code"), (LAST, "last_code")]
)
def test_an_old_follower_stops_before_the_new_revision_and_goes_on_once_it_is_upgraded(
    tmp_path, request, release, code
):
    chain, old = devnet_with(tmp_path, **AS_BEFORE), launcher_of(request.getfixturevalue(code))
    producer = cluster_in(tmp_path, "producer", *chain, installed=old)
    following = *chain, "--follow", producer.url
    new = cluster_in(tmp_path, "new", *following)
    with producer, new:
        assert release in producer.rpc("web3_clientVersion")
        pay_at(producer if release == OLD else new, 2)
        assert revision_of(new, catch_up(new, producer)) == REVISIONS[release]
        producer.stop()
        with cluster_in(tmp_path, "producer", port=producer.port) as producer:
            pay_at(producer, 2)
            last = catch_up(new, producer)
            rise = int(new.rpc("qp_getRules", hex(last))["since"], 16)
            assert [revision_of(new, each) for each in (rise - 1, rise)] == [
                REVISIONS[release],
                LATEST_REVISION,
            ]
            with cluster_in(
                tmp_path, "old", *following, "--follow", new.url, installed=old
            ) as follower:
                assert release in follower.rpc("web3_clientVersion")
                check_that_it_stops_before(rise, follower, f"from block {rise} on, ")
            with cluster_in(tmp_path, "old") as follower:
                catch_up(follower, producer)


@pytest.mark.parametrize(("release", "code"), [(EARLIER, "earlier_code"), (LAST, "last_code")])
def test_an_old_follower_goes_on_until_the_members_approve_the_new_revision(
    tmp_path, request, release, code
):
    chain = devnet_with(tmp_path, members=listed("abc"))
    old = launcher_of(request.getfixturevalue(code))
    with cluster_in(tmp_path, "producer", *chain, installed=old) as producer:
        pay_at(producer)
    producer = cluster_in(tmp_path, "producer")
    follower = cluster_in(tmp_path, "old", *chain, "--follow", producer.url, installed=old)
    with producer, follower:
        approve(producer, "ab", "--gas-limit", "40000000")
        pay_at(producer)
        assert revision_of(follower, catch_up(follower, producer)) == REVISIONS[release]
        approve(producer, "ab", "--revision", str(LATEST_REVISION))
        recording = head_of(producer)
        if release == EARLIER:
            assert "only adds to a balance" in approve(producer, "ab", "--direct-mints")
        pay_at(producer)
        check_that_it_stops_before(recording, follower)


def check_that_it_stops_before(block, follower, since=""):
    words = f"{since}the chain goes on with revision {LATEST_REVISION}"

    def has_stopped():
        return words in (network_of(follower)["trouble"] or "") and head_of(follower) == block - 1

    wait_for(has_stopped, "the old follower doesn't get that far, or doesn't say why it stops")
    wait_for(lambda: "this node must be upgraded" in log_of(follower), "the console says nothing")
    if LAST in follower.rpc("web3_clientVersion"):  # the commands read no earlier gateway
        code, said = Operator(follower).run_script("status")
        assert (code, "this node must be upgraded" in " ".join(said.split())) == (1, True)
    assert not network_of(follower)["evidence"]
    assert not (follower.data_dir / "evidence").exists()


def test_the_forks_are_known_when_the_block_before_the_rise_is_pruned(tmp_path, old_code):
    flags = (
        *devnet_with(tmp_path, fork="prague", heartbeat_ms=50, **AS_BEFORE),
        "--keep-blocks",
        "40",
    )
    with cluster_in(tmp_path, "chain", *flags, installed=launcher_of(old_code)) as cluster:
        Operator(cluster).request("admin_changeRules", {"fork": "osaka"})
        pay_at(cluster, 3)
        forks = cluster.rpc("eth_config")
    with cluster_in(tmp_path, "chain") as cluster:
        pay_at(cluster, 2)
        rise = int(cluster.rpc("qp_getRules", "latest")["since"], 16)
        wait_for(lambda: first_kept(cluster) > rise + 40, "the chain isn't pruned")
    with cluster_in(tmp_path, "chain") as cluster:  # its gateway has no old block in its memory
        assert cluster.rpc("eth_config") == forks


def test_the_chain_of_a_release_gets_a_producer_and_is_followed_with_trust(tmp_path):
    (tmp_path / "old").mkdir()
    with RunningCluster(unpack("b273210", tmp_path / "old")) as producer:
        genesis = producer.data_dir / "genesis.json"
        code, said = run_script(
            "run_cluster",
            "--data-dir",
            tmp_path / "refused",
            "--genesis",
            genesis,
            "--follow",
            producer.url,
        )
        assert (code != 0, "--trust" in said) == (True, True), said
        wait_for(
            lambda: (
                Operator(producer).run_script("change_rules", "--producer", "new", "--yes")[0] == 0
            ),
            "no producer",
        )
        wait_for(lambda: network_of(producer)["producer"], "the change never holds")
        with follower_of(
            producer, tmp_path, "--trust", network_of(producer)["producer"]
        ) as follower:
            assert catch_up(follower, producer) > 0
            succeeds(follower, "audit", "--all")
