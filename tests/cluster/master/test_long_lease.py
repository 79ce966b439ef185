"""A lease is long while etcd is slow, and no longer. The time and etcd are simulated."""

from contextlib import suppress

import pytest

from cluster.master.consensus.etcd_client import Access, Etcd, get
from cluster.master.consensus.etcd_log import Deposed
from cluster.master.consensus.leadership import GRACE_MS, STEADY_MS, LeaderLease
from quarkparsec.errors import Unavailable
from quarkparsec.root.failover.leader_transfer import REACH, Reach
from tests.simulation.replicas.etcd import EtcdMembers


class Scene(Etcd):
    """A master that has won, with its client. The last of `grants_ms` is the time of all further grants."""

    def __init__(self, *grants_ms):
        super().__init__(Access((), None, None))
        self.now_ms, self.others_ms, self.grants_ms = 0, 0, [*grants_ms]
        self.answers_left, self.promised_ms, self.last_body = 10**9, 0, None
        self.members = EtcdMembers(lambda: self.now_ms, lambda: None)
        self.lease = LeaderLease(self, "leader", "master-0", lambda: self.now_ms)
        assert self.lease.win()

    def request(self, path, body, timeout_ms):
        if not timeout_ms:
            raise Unavailable("there was no time left")
        answer, self.last_body = self.members.handle("master-0", path, body), body
        if path == "lease/grant":
            self.now_ms += self.grants_ms.pop(0) if self.grants_ms[1:] else self.grants_ms[0]
        else:
            self.now_ms += self.others_ms
        self.promised_ms = max(self.promised_ms, self.now_ms + self.lease.promise_ms())
        self.answers_left -= 1
        if self.answers_left < 0:
            raise Unavailable("the answer is lost")
        return answer

    def lead(self, duration_ms, reach=None):
        end_ms = self.now_ms + duration_ms
        while self.now_ms < end_ms:
            self.now_ms += 500
            self.lease.renew()
            self.lease.shorten()
            self.lease.show(reach)

    def has_key_at(self, time_ms, key="leader"):
        self.now_ms, self.answers_left = time_ms, 1
        return bool(self.read([get(key)], 1)[0])


@pytest.mark.parametrize(
    ("grants_ms", "lease_s"),
    [([5], 2), ([900, 5], 2), ([5, 900], 2), ([400], 20), ([4_000, 5], 20)],
)
def test_a_lease_is_long_after_two_slow_grants_or_a_very_slow_one(grants_ms, lease_s):
    scene = Scene(*grants_ms)
    assert scene.lease.left_ms() > 500 * lease_s - 100
    assert scene.has_key_at(scene.now_ms + scene.lease.left_ms())
    assert not scene.has_key_at(1_000 * lease_s + 1_000)


@pytest.mark.parametrize(("grant_ms", "others_ms"), [(400, 0), (5, 400)])
def test_a_lease_stays_long_while_writes_or_renewals_are_slow(grant_ms, others_ms):
    scene = Scene(400, 400, grant_ms)
    scene.others_ms = others_ms
    scene.lead(3 * STEADY_MS)
    assert scene.has_key_at(scene.now_ms + 10_000)


@pytest.mark.parametrize("key", ["leader", "leader" + REACH])
def test_the_quick_failover_returns_once_etcd_has_been_quick_for_a_while(key):
    scene = Scene(400, 400, 5)
    scene.lead(STEADY_MS - 500, Reach(0, 0, 1))
    assert scene.lease.is_long
    scene.lead(500, Reach(0, 0, 1))
    assert scene.has_key_at(scene.now_ms, key)
    assert not scene.has_key_at(scene.now_ms + 2_000, key)


@pytest.mark.parametrize("answers", range(5))
def test_no_promise_outlasts_the_key_of_a_master_that_is_cut_off_during_the_move(answers):
    scene = Scene(400, 400, 250)
    scene.lead(STEADY_MS - 500)
    scene.answers_left, scene.others_ms = answers, 250
    with suppress(Deposed):
        scene.lead(500)
    assert scene.has_key_at(max(scene.promised_ms, scene.now_ms + scene.lease.left_ms()))


def test_a_lease_that_has_run_out_promises_nothing_but_survives_an_election_in_etcd():
    scene = Scene(5)
    scene.now_ms += scene.lease.left_ms() + GRACE_MS - 1
    scene.members.prolong_leases(0)
    assert (scene.lease.promise_ms(), scene.lease.claim.left_ms()) == (0, 1)
    scene.lease.renew()
    scene.now_ms += scene.lease.left_ms() + GRACE_MS
    scene.members.prolong_leases(0)
    with pytest.raises(Deposed):
        scene.lease.renew()


def test_a_read_without_an_answer_is_not_repeated_as_a_write():
    scene = Scene(5)
    scene.answers_left = 0
    for _ in range(2):
        scene.lease.show(None)
        assert [[*each] for each in scene.last_body["success"]] == [["request_range"]]
