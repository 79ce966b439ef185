"""When a master gives way to a standby with a better network. tests/simulation/test_liveness.py runs the whole."""

from quarkparsec.root.failover.leader_transfer import (
    ADVANTAGE_MS,
    BACKOFF_MS,
    CONNECTING_MS,
    FORGOTTEN_MS,
    LeaderTransfer,
    Reach,
    Transferee,
    hosts_to_avoid,
    is_own_loss,
    reach_of,
)
from quarkparsec.root.topology import SlavePlace, first_topology

TOPOLOGY = first_topology([SlavePlace(name, f"{name}.example", 1) for name in "abc"], 4, 3)
ALONE, LOSSY, TWO, WHOLE = Reach(0, 0, 1), Reach(4, 0, 3), Reach(4, 4, 2), Reach(4, 4, 3)


def asks(transfer, now_ms, reach, leader, transferee=None):
    """Whether a standby asks once it has seen this for long enough."""
    transfer.asks(now_ms, reach, None, None)
    assert not transfer.asks(now_ms, reach, leader, transferee)
    return transfer.asks(now_ms + ADVANTAGE_MS, reach, leader, transferee)


def test_a_quorum_counts_most_then_good_links_and_then_further_slaves():
    found = [
        reach_of(TOPOLOGY, {"a", "stranger"}),
        reach_of(TOPOLOGY, set("abc"), set("bc")),
        reach_of(TOPOLOGY, set("ab")),
        reach_of(TOPOLOGY, set("abc"), {"c"}),
    ]
    assert found == sorted(found) == [ALONE, LOSSY, TWO, WHOLE]


def test_a_master_shows_only_a_lack_and_only_once_the_slaves_could_connect():
    transfer = LeaderTransfer("one")
    transfer.begin(0)
    assert transfer.shown(CONNECTING_MS - 1, TOPOLOGY, TWO) is None
    assert transfer.shown(CONNECTING_MS, TOPOLOGY, TWO) == TWO
    assert transfer.shown(CONNECTING_MS, TOPOLOGY, WHOLE) is None


def test_a_standby_asks_only_if_it_is_better_than_the_leader_and_the_transferee():
    transfer = LeaderTransfer("two")
    assert not asks(transfer, 0, TWO, TWO)
    assert asks(transfer, 0, TWO, ALONE)
    assert not asks(transfer, 0, TWO, ALONE, Transferee("three", TWO))
    assert asks(transfer, 0, WHOLE, ALONE, Transferee("three", TWO))


def test_a_master_whose_slaves_have_returned_does_not_give_way():
    transfer, better = LeaderTransfer("one"), Transferee("two", TWO)
    assert not transfer.yields_leadership(0, None, better)
    assert not transfer.yields_leadership(0, TWO, better)
    assert not transfer.yields_leadership(0, ALONE, Transferee("one", TWO))
    assert transfer.yields_leadership(0, ALONE, better)
    assert (transfer.may_take_over(better), transfer.may_take_over(None)) == (False, True)


def test_a_master_that_has_given_way_backs_off_unless_shards_lack_their_quorum():
    transfer = LeaderTransfer("one")
    for pause_ms in (BACKOFF_MS, 2 * BACKOFF_MS):
        assert transfer.yields_leadership(0, ALONE, Transferee("two", TWO))
        assert asks(transfer, 0, WHOLE, ALONE)
        assert not asks(transfer, pause_ms - ADVANTAGE_MS - 1, WHOLE, TWO)
        assert asks(transfer, pause_ms, WHOLE, TWO)
    transfer.begin(0)
    assert transfer.shown(3 * CONNECTING_MS, TOPOLOGY, TWO) is None
    transfer.begin(FORGOTTEN_MS)
    assert transfer.shown(FORGOTTEN_MS + CONNECTING_MS, TOPOLOGY, TWO) == TWO


def test_etcds_leader_avoids_a_lossy_host_unless_the_master_is_on_that():
    assert hosts_to_avoid(TOPOLOGY, {"c"}) == {"c.example"}
    assert hosts_to_avoid(TOPOLOGY, {"b", "c"}) == set()


def test_a_master_blames_its_own_host_only_for_losses_towards_most_of_several_hosts():
    def blames(hosts, lossy):
        places = [SlavePlace(str(index), host, index + 1) for index, host in enumerate(hosts)]
        return is_own_loss(first_topology(places, 4, 1), {*lossy})

    assert blames("abc", "12")
    assert blames("abcde", "123")
    assert not blames("abcde", "12")
    assert not blames("abbc", "12")
    assert not blames("ab", "1")
    assert not blames("b", "0")


def test_a_transferee_is_read_as_it_was_written():
    transferee = Transferee("master by the sea", TWO)
    assert Transferee.decode(transferee.encode()) == transferee
