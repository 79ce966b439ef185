"""The pages of the public port."""

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.pages import page
from quarkparsec.wire.health import ClusterHealth, ReplicaStage, ReplicaView, Starving
from quarkparsec.wire.members import Certification
from quarkparsec.wire.network import NetworkStatus

HOST = "127.0.0.1:8545"
STARVING_IN_SHARD_1 = ClusterHealth(
    [],
    [
        [ReplicaView("slave-0", ReplicaStage.LEADING, 0, None, "")],
        [
            ReplicaView("slave-0", ReplicaStage.FOLLOWING, 0, None, ""),
            ReplicaView("slave-1", ReplicaStage.LEADING, 0, None, "", Starving(b"\xab" * 32, 31)),
        ],
    ],
)


def test_the_first_page_says_what_this_is_and_how_to_use_it(stub) -> None:
    status, text = page(stub, "/", HOST)
    assert status == 200
    assert f"chain id is {stub.chain_id}" in text
    assert f"curl http://{HOST}/ " in text


def test_there_are_no_other_pages(stub) -> None:
    assert page(stub, "/key/00000000", HOST).status == 404


def test_a_cluster_is_healthy_until_something_is_in_trouble(stub) -> None:
    assert page(stub, "/health", HOST) == (200, "ok\n")
    stub.shard_troubles[3] = "slave-1 can't be reached"
    assert page(stub, "/health", HOST) == (503, "shard 3: slave-1 can't be reached\n")
    stub.trouble = "the disk is full"
    assert page(stub, "/health", HOST) == (503, "the disk is full\n")


def test_a_transaction_that_starves_while_blocks_come_is_only_a_warning(stub) -> None:
    starving = Starving(b"\xab" * 32, 31, is_stalled=False)
    leader = ReplicaView("slave-0", ReplicaStage.LEADING, 0, None, "", starving)
    stub.cluster_health = ClusterHealth([], [[leader]])
    words = f"shard 0: transaction 0x{'ab' * 32} could run, but has waited for 31 s"
    assert page(stub, "/health", HOST) == (200, f"ok\nwarning: {words}\n")


def test_a_producer_is_not_healthy_while_a_transaction_starves_without_blocks(stub) -> None:
    stub.cluster_health = STARVING_IN_SHARD_1
    words = f"shard 1: transaction 0x{'ab' * 32} could run, but has waited for 31 s\n"
    assert page(stub, "/health", HOST) == (503, words)
    stub.shard_troubles[3] = "slave-1 can't be reached"
    assert page(stub, "/health", HOST) == (503, "shard 3: slave-1 can't be reached\n")


def test_what_is_left_in_the_pool_of_a_follower_does_not_starve(
    stub, monkeypatch: pytest.MonkeyPatch
) -> None:
    stub.cluster_health = STARVING_IN_SHARD_1
    view = stub.cluster_view()._replace(network=NetworkStatus(follows=True))
    monkeypatch.setattr(stub, "cluster_view", lambda: view)
    assert page(stub, "/health", HOST) == (200, "ok\n")


def test_a_cluster_without_a_known_head_is_not_healthy(stub) -> None:
    stub.fault = Unavailable("no master leads the chain")
    assert page(stub, "/health", HOST) == (503, "no master leads the chain\n")


@pytest.mark.parametrize(
    ("highest", "words"),
    [(9, "is catching up: block 2 of 9"), (2, "is at block 2, and its source is catching up")],
)
def test_a_follower_that_is_behind_is_not_healthy(stub, highest: int, words: str) -> None:
    stub.network.status = NetworkStatus(follows=True, highest=highest, is_syncing=True)
    assert page(stub, "/health", HOST) == (503, f"this follower {words}\n")


@pytest.mark.parametrize(
    ("members", "status"), [(None, 200), (Certification(1, 1, (), "", (), 0), 503)]
)
def test_a_producer_that_signs_nothing_is_unhealthy_if_it_has_members(stub, members, status):
    stub.network.status = NetworkStatus(trouble="it signs nothing", certification=members)
    assert page(stub, "/health", HOST)[0] == status
