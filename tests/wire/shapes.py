"""The shapes of all messages, and whether two releases can read each other's.

`python -m tests.wire.shapes` records those of this release in releases/. What a message carries as bytes, such as a
block, and what it means, can't be seen here.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, get_args, get_type_hints

from msgspec import inspect, structs

from quarkparsec.jsonrpc.pubsub.filters import Filter
from quarkparsec.root.topology import Topology
from quarkparsec.shard.queries.table import QUERIES
from quarkparsec.versions import PROTOCOL, PROTOCOL_MIN, RELEASE
from quarkparsec.wire.envelope import Message

RELEASES: Final = Path(__file__).with_name("releases")
RETIRED: Final = {"ClosePool", "PoolClosed"}
"""Messages that an accepted release still knows, but only for peers that this one refuses."""
EMPTIED: Final = {
    "Open": {"routes"},
    "Submit": {"lessons"},
    "SubmitResponse": {"routes", "lessons", "places"},
}
"""Fields that an accepted release always sends empty, by their messages. A map may lose them, and an array their
types."""


def present_shapes() -> dict[str, Any]:
    """The shape of everything that processes send each other, by name."""
    kinds: dict[str, Any] = {"topology": Topology, "filter": Filter}
    kinds |= {kind.__struct_config__.tag: kind for kind in (*get_args(Message), *QUERIES)}
    kinds |= {
        f"{one.__struct_config__.tag}'s answer": get_type_hints(one.handle)["return"]
        for one in QUERIES
    }
    return {name: shape_of(kinds[name]) for name in sorted(kinds)}


def shape_of(kind: Any) -> Any:
    """What matters about a type on the wire, as JSON. A "?" marks a field that a peer needn't know."""
    return _describe(inspect.type_info(kind))


def breaks(old: Any, new: Any, where: str) -> Iterator[str]:
    """The differences that keep one release from reading the other's message."""
    if isinstance(old, dict) and isinstance(new, dict):
        emptied = EMPTIED.get(old.get("#", ""), set())
        for index, (name, shape) in enumerate(new.items()):
            known = {key.rstrip("?"): key for key in old}.get(name.rstrip("?"))
            if known is None:
                if not name.endswith("?"):
                    yield f"{where}.{name} is new, and has no default"
            elif old.get("as") == "array" and list(old).index(known) != index:
                yield f"{where}.{name} has moved"
            elif name.rstrip("?") not in emptied:
                yield from breaks(old[known], shape, f"{where}.{name}")
        gone = {key.rstrip("?") for key in old} - {key.rstrip("?") for key in new}
        gone -= emptied if old.get("as") == "map" else set()
        yield from (f"{where}.{name} is gone" for name in sorted(gone))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for pair in zip(old, new, strict=True):
            yield from breaks(*pair, where)
    elif old != new:
        yield f"{where} was {old}, and is {new}"


def breaks_with_releases() -> list[str]:
    """What keeps this code from working with the recorded releases that it would accept as peers."""
    present, found = present_shapes(), list[str]()
    for path in RELEASES.glob("*.json"):
        recorded = json.loads(path.read_text())
        if recorded.pop("protocol") >= PROTOCOL_MIN:
            for name, shape in recorded.items():
                if name.removesuffix("'s answer") not in RETIRED:
                    found += breaks(shape, present.get(name), f"{path.stem}: {name}")
    return found


def _describe(part: Any) -> Any:
    if isinstance(part, inspect.StructType | inspect.NamedTupleType):
        may_grow = not getattr(part, "forbid_unknown_fields", True)
        shape = {"as": "array" if getattr(part, "array_like", True) else "map"}
        shape["#"] = getattr(part, "tag", None) or ""
        for one in part.fields:
            shape[one.encode_name + "?" * (may_grow and not one.required)] = _describe(one.type)
        return shape
    if isinstance(part, inspect.EnumType):
        return sorted(member.value for member in part.cls)
    if isinstance(part, inspect.Type):
        name = type(part).__name__.removesuffix("Type")
        facts = {k: _describe(v) for k, v in structs.asdict(part).items() if v is not None}
        return {"as": name, **facts} if facts else name
    return list(map(_describe, part)) if isinstance(part, tuple) else part


if __name__ == "__main__":
    if broken := breaks_with_releases():
        sys.exit("\n".join(broken))
    rows = {"protocol": PROTOCOL, **present_shapes()}
    lines = ",\n".join(f"{json.dumps(name)}: {json.dumps(row)}" for name, row in rows.items())
    (RELEASES / f"{RELEASE}.json").write_text(f"{{\n{lines}\n}}\n")
