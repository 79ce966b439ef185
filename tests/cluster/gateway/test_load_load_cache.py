"""Clients share one query for the load, and get an answer whatever the master does."""

import asyncio

import pytest

from cluster.gateway.load import REPORT_CACHE_S, LoadCache
from quarkparsec.errors import Unavailable
from quarkparsec.wire.load import Limit, LoadReport
from quarkparsec.wire.queries import Nothing
from tests.cluster.steady_loop import run_steadily

pytestmark = pytest.mark.slow

REPORT = LoadReport(Limit.NOTHING, "All is well.")


class Master:
    def __init__(self, answer=REPORT, takes_s=0.1):
        self.answer, self.takes_s, self.questions = answer, takes_s, 0

    async def request(self, _):
        self.questions += 1
        await asyncio.sleep(self.takes_s)
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.answer


def test_many_clients_ask_the_master_once_a_second():
    async def scene():
        master = Master()
        cache = LoadCache(master.request)
        leaving, *staying = [asyncio.create_task(cache.report()) for _ in range(50)]
        await asyncio.sleep(0.01)
        leaving.cancel()
        assert {*await asyncio.gather(*staying), await cache.report()} == {REPORT}
        assert master.questions == 1
        await asyncio.sleep(1.1 * REPORT_CACHE_S)
        await cache.report()
        assert master.questions == 2

    run_steadily(scene())


@pytest.mark.parametrize(
    ("answer", "takes_s", "reason"),
    [
        (Unavailable("master-0 doesn't know the message"), 0, "doesn't know the message."),
        (REPORT, 3_600, "the master doesn't answer."),
        (Nothing(), 0, "Nothing"),
    ],
)
def test_a_master_without_a_report_is_explained_and_not_asked_again(answer, takes_s, reason):
    async def scene():
        master = Master(answer, takes_s)
        cache = LoadCache(master.request)
        for _ in range(2):
            report = await cache.report()
            assert report.limit == Limit.UNKNOWN
            assert reason in report.advice
        assert master.questions == 1

    run_steadily(scene())
