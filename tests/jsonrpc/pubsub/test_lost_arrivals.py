"""A poll for pending transactions finds in the blocks what a stopped slave has forgotten."""

from types import SimpleNamespace

import pytest

from quarkparsec.chain.block import BodyEntry
from quarkparsec.errors import PrunedHistory, Unavailable
from quarkparsec.jsonrpc.pubsub import lost_arrivals
from quarkparsec.jsonrpc.pubsub.lost_arrivals import SEARCHED_BLOCKS_MAX, with_lost_arrivals
from quarkparsec.wire.queries import ArrivalsResponse, IncomingTransaction
from tests.cluster.steady_loop import run_steadily

SENDER = bytes(20)
RUNNING, RESTARTED = ArrivalsResponse([], 200, 100), ArrivalsResponse([], 400, 300)


class Poller:
    """Polls a chain with one slave. Each block has one transaction, whose bytes are the block's number."""

    def __init__(self, monkeypatch):
        self.first_kept, self.is_away, self._place = 0, False, {}
        monkeypatch.setattr(lost_arrivals, "read_entries", self._read_entries)
        assert self.poll(10, RUNNING) == []

    def poll(self, head, answer):
        new = run_steadily(with_lost_arrivals(self, head, self._place, {"slave-0": answer}))
        self._place = new.place
        return [int(raw) for raw, _ in new.entries]

    async def root_blocks(self, numbers):
        if numbers[0] < self.first_kept:
            raise PrunedHistory
        return [SimpleNamespace(number=each) for each in numbers]

    async def _read_entries(self, _, block):
        if self.is_away:
            raise Unavailable
        return [BodyEntry(b"%d" % block.number, SENDER, 0)]


@pytest.fixture
def poller(monkeypatch):
    return Poller(monkeypatch)


def test_blocks_are_not_searched_while_all_slaves_run(poller):
    assert poller.poll(15, RUNNING) == []


def test_a_restart_brings_the_blocks_since_the_last_poll_and_those_that_were_open(poller):
    assert poller.poll(12, RESTARTED) == [11, 12]
    assert poller.poll(20, RESTARTED) == [13, 14]
    assert poller.poll(30, RESTARTED) == []


def test_a_slave_that_stays_silent_causes_only_one_search(poller):
    assert poller.poll(11, None) == [11]
    assert poller.poll(20, None) == [12, 13]
    assert poller.poll(30, None) == []


def test_blocks_of_a_shard_that_is_away_are_searched_when_it_is_back(poller):
    poller.is_away = True
    assert poller.poll(11, None) == poller.poll(12, RESTARTED) == []
    poller.is_away = False
    assert poller.poll(12, RESTARTED) == [11, 12]


def test_a_transaction_that_has_arrived_again_is_returned_once_by_a_poll(poller):
    again = ArrivalsResponse([IncomingTransaction(301, b"11", SENDER)], 400, 300)
    assert poller.poll(11, again) == [11]


def test_a_long_search_goes_on_in_the_next_poll_and_skips_pruned_blocks(poller):
    poller.first_kept, head = 20, 30 + SEARCHED_BLOCKS_MAX
    found = [each for _ in range(3) for each in poller.poll(head, RESTARTED)]
    assert found == list(range(20, head + 1))
