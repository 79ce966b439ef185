"""Compares two nodes' traces."""

from tests.serializability.violation import require


def expect_same(what, shown, right):
    """Raise Violation with the first field that differs, because a whole trace is too long to read."""
    if shown == right:
        return
    if isinstance(shown, dict) and isinstance(right, dict):
        for key in sorted({*shown, *right}):
            expect_same(f"{what}, {key}", shown.get(key), right.get(key))
    if isinstance(shown, list) and isinstance(right, list) and len(shown) == len(right):
        for index, pair in enumerate(zip(shown, right, strict=True)):
            expect_same(f"{what}, {index}", *pair)
    require(False, f"{what}: shown {shown}, right is {right}")


def within(prestate, shown):
    """The accounts and slots of `prestate` that `shown` has, too.

    An instruction that runs out of gas reads nothing. So a prestate may lack what it would have read.
    """
    kept = {}
    for name in prestate.keys() & shown.keys():
        kept[name] = dict(prestate[name])
        words = kept[name].pop("storage", {})
        if slots := words.keys() & shown[name].get("storage", {}).keys():
            kept[name]["storage"] = {slot: words[slot] for slot in slots}
    return kept
