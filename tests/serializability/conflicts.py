"""The conflict graph: the order of any two steps that accessed the same account or slot, if one of them changed it.

The steps of each shard are added in the order of execution. In lane 2, that may differ from the order in the block,
because only conflicts fix an order. If every edge leads to a higher fingerprint, the fingerprint order is a serial
one and there is no cycle. `find_cycle` checks the same without fingerprints, only by the tickets' identity, as a
cross-check.
"""

from collections.abc import Hashable, Mapping, Set
from typing import Final, NamedTuple

from quarkparsec.types import ShardId
from tests.serializability.recording import Access
from tests.serializability.step import Place
from tests.serializability.violation import require


class _History(NamedTuple):
    """The last steps that accessed something."""

    writer: Place | None
    readers: tuple[Place, ...]
    """The steps that have read since the last write."""


_UNTOUCHED: Final = _History(None, ())


class ConflictGraph:
    """All conflicts of a run."""

    def __init__(self) -> None:
        self.edges: Final[dict[Place, set[Place]]] = {}
        self._histories: Final[dict[tuple[ShardId, bytes], _History]] = {}

    def add(self, shard_id: ShardId, place: Place, access: Access) -> None:
        """Add a shard's next step. Raises Violation if a conflicting step with a higher fingerprint came first."""
        for key in access.reads | access.writes:
            known = self._histories.get((shard_id, key), _UNTOUCHED)
            writes = key in access.writes
            before = {*known.readers, known.writer} if writes else {known.writer}
            self._connect(before - {None, place}, place, key)
            self._histories[shard_id, key] = (
                _History(place, ()) if writes else known._replace(readers=(*known.readers, place))
            )

    def _connect(self, before: Set[Place | None], place: Place, key: bytes) -> None:
        for earlier in before:
            assert earlier is not None
            require(earlier < place, f"at 0x{key.hex()} {earlier} came before {place}")
            self.edges.setdefault(earlier, set()).add(place)


def find_cycle[Node: Hashable](edges: Mapping[Node, Set[Node]]) -> list[Node]:
    """A cycle as a list of nodes, or an empty list."""
    done: set[Node] = set()
    for root in edges:
        path: dict[Node, None] = {}
        stack = [(root, iter(sorted(edges.get(root, ()), key=repr)))]
        while stack:
            node, successors = stack[-1]
            path.setdefault(node)
            following = next((each for each in successors if each not in done), None)
            if following is None:
                stack.pop()
                path.pop(node)
                done.add(node)
            elif following in path:
                nodes = list(path)
                return nodes[nodes.index(following) :]
            else:
                stack.append((following, iter(sorted(edges.get(following, ()), key=repr))))
    return []
