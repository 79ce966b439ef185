"""What a StubNode has for other clusters. Its signatures are placeholders, and its blocks have no bodies."""

from types import SimpleNamespace

from quarkparsec.network.range_assembly import read_roots, without_bodies
from quarkparsec.wire import network as wire
from quarkparsec.wire.queries import Encoded, Nothing

SIGNATURE = b"signed"


class StubNetwork:
    """A NetworkApi."""

    genesis = SimpleNamespace(hash=b"\x11" * 32)

    def __init__(self, roots):
        self.status = wire.NetworkStatus()
        self.met, self.asked = [], []
        self.answers = {}
        """What the master answers, by the kind of query."""
        self._roots = roots

    def record_follower(self, name):
        self.met.append(name)

    async def hash_of(self, number):
        return self._roots[number].hash

    async def packed_range(self, first, count, client, wait_ms):
        return without_bodies(await read_roots(self, first, count))

    async def ask_master(self, query):
        self.asked.append(query)
        match query:
            case wire.ReadSignedRoots():
                return self._signed(query.first, query.count)
            case wire.ReadSuccessions():
                return wire.Successions([self._signed(1, 1)] if query.after < 1 else [])
            case wire.ReadTenure():
                return wire.TenureProof([] if query.known else [b"succession"])
            case wire.ReadLandmarks():
                return Encoded(b"landmarks")
        return self.answers.get(type(query), Nothing())

    def _signed(self, first, count):
        blocks = [block.encode() for block in self._roots[first : first + count]]
        return wire.SignedRoots(blocks, [[] for _ in blocks], SIGNATURE)
