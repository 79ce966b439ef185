"""A process never trusts a master's lease for longer than the master has it."""

import asyncio

from cluster.bus import lease_tracker
from cluster.bus.lease_tracker import LeaseTracker
from quarkparsec.wire.root_queries import Lease


class SlowMaster:
    """Grants 1,000 ms in an answer that is on its way for 400 ms, and is lost then."""

    def __init__(self):
        self.now_ms, self.lost = 5_000, asyncio.Event()

    async def request(self, *_):
        self.now_ms += 400
        self.lost.set()
        return Lease(1_000)


def test_a_lease_counts_from_the_question_and_not_from_the_answer(monkeypatch):
    master, tracker = SlowMaster(), LeaseTracker(has_single_master=False)
    monkeypatch.setattr(lease_tracker, "boot_time_ms", lambda: master.now_ms)
    monkeypatch.setattr(lease_tracker, "LEASE_RENEWAL_MS", 1)
    asyncio.run(tracker.poll_lease(master))
    master.now_ms = 5_999
    assert tracker.holds()
    master.now_ms = 6_000
    assert not tracker.holds()
