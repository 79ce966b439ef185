"""An operator's order is judged by what the master knows of its sources now, not by its last report."""

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from cluster.network.attesting import Attesting
from quarkparsec.errors import Rejected
from quarkparsec.network.follower import Follower
from quarkparsec.root.signers.role import Role
from quarkparsec.wire.network import Appoint, BeginAttesting, SourceStatus
from tests.cluster.moving_cluster import running
from tests.cluster.one_loop import make_identity
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow

ANSWERING = SourceStatus("http://127.0.0.1:1", 0, 0, "", is_current=True)
LOST = replace(ANSWERING, hops=None, trouble="it can't be reached")


@pytest.fixture
def sources(monkeypatch):
    """A list whose items the follower takes for its sources."""
    known, status = [], Follower.status
    monkeypatch.setattr(
        Follower, "status", lambda *given: replace(status(*given), sources=tuple(known))
    )
    return known


def test_an_appointment_knows_at_once_that_the_producer_is_back_or_lost(
    sources, tmp_path, monkeypatch
):
    monkeypatch.setattr(Role, "appointment", lambda *_: "the text")

    async def scene():
        async with running(make_identity(tmp_path)) as cluster:
            master = cluster.master
            master._signing._followers_reported_s = 0
            sources[:] = [ANSWERING]
            with pytest.raises(Rejected, match="the producer still answers"):
                await master._handle_order(Appoint(b""))
            master._poller.tick()
            sources[:] = [LOST]
            return await master._handle_order(Appoint(b""))

    assert run_steadily(scene()).value == b"the text"


def test_a_member_key_is_judged_by_the_present_status(sources, tmp_path, monkeypatch):
    monkeypatch.setattr(Attesting, "begin", begin := Mock())

    async def scene():
        async with running(make_identity(tmp_path)) as cluster:
            sources[:] = [LOST]
            await cluster.master._handle_order(BeginAttesting(bytes(20)))

    run_steadily(scene())
    assert begin.call_args.args[1].sources == (LOST,)
