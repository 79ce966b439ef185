"""Bugs in the keeping of time, each with the reason by which the checker must name it."""

from quarkparsec.root import clock
from quarkparsec.root.clock import ChainClock
from quarkparsec.root.importing.importer import Importer
from quarkparsec.root.retention import Leaps

FOR_EVER = 10**15


def _nothing(*_, **__):
    return None


def _reading_without(**fields):
    read = ChainClock.read

    def changed(self, now_ms, reading, head, *, follows):
        read(self, now_ms, reading._replace(**fields), head, follows=follows)

    return changed


def _never_follows(read=ChainClock.read):
    return lambda self, *arguments, **_: read(self, *arguments, follows=False)


FUTURE = "a block is from the future"
PLANTED = {
    "follows every jump": (clock, "STEP_MS_MAX", FOR_EVER, f"{FUTURE}|gives no warning"),
    "follows any number of steps": (clock, "STEP_RECOVERY", 0.01, FUTURE),
    "believes any clock at its start": (clock, "PAUSE_MS_MAX", FOR_EVER, FUTURE),
    "believes no pause": (clock, "PAUSE_MS_MAX", 600_000, "producer needs an operator"),
    "forgets its doubt in a restart": (ChainClock, "_note_jump", _nothing, FUTURE),
    "takes no time over": (ChainClock, "read", _reading_without(inherited=None), FUTURE),
    "doubts a suspension": (
        ChainClock,
        "read",
        _reading_without(asleep_ms=0),
        "needs an operator",
    ),
    "waits for its clock": (ChainClock, "_advance_from_head", _nothing, "time stands still"),
    "ignores the producer's clock": (
        ChainClock,
        "read",
        _never_follows(),
        "follower needs an operator",
    ),
    "ignores its operator": (ChainClock, "confirm", _nothing, "producer needs an operator"),
    "says nothing": (ChainClock, "_warning", lambda *_: "", "gives no warning"),
    "imports at any time": (Importer, "_is_early", _nothing, "shows a block from the future"),
    "prunes by timestamps": (
        Leaps,
        "span_s",
        lambda self: self._window_s,
        "a young block is pruned",
    ),
    "forgets leaps in a restart": (Leaps, "_search", _nothing, "a young block is pruned"),
    "never prunes": (Leaps, "span_s", lambda _: FOR_EVER, "old blocks stay"),
}
"""By name: what is replaced, its attribute, the new value, and the checker's reason."""
