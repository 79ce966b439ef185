"""Two peers show each other their successions, page by page and within a limit."""

from types import SimpleNamespace

from quarkparsec.limits import SIGNER_CHANGES_PER_ANSWER
from quarkparsec.network.tenure_exchange import PAGES_MAX, exchange
from tests.cluster.steady_loop import run_steadily


class Peer:
    """A peer whose successions have the hashes 1 to `count`."""

    def __init__(self, count):
        self.shown, self._count = [], count

    async def proof_after(self, known):
        hashes = range(known + 1, self._count + 1)[:SIGNER_CHANGES_PER_ANSWER]
        return [SimpleNamespace(root=SimpleNamespace(hash=each)) for each in hashes]

    async def show(self, succession):
        self.shown.append(succession.root.hash)


def test_the_peer_that_is_behind_gets_all_pages_in_order():
    count = 2 * SIGNER_CHANGES_PER_ANSWER + 3
    ahead, behind = Peer(count), Peer(1)
    run_steadily(exchange(ahead, count, behind, 1))
    assert (ahead.shown, behind.shown) == ([], list(range(2, count + 1)))


def test_an_endless_proof_is_cut_off():
    ours = Peer(0)
    run_steadily(exchange(ours, 0, Peer(2**60), 2**60))
    assert len(ours.shown) == PAGES_MAX * SIGNER_CHANGES_PER_ANSWER
