"""All planted bugs. The checkers must find every one of them."""

from __future__ import annotations

from typing import Final, NamedTuple

from tests.simulation import sabotage as machines
from tests.simulation.faults import Faults
from tests.simulation.sabotage_gateway import GATEWAY_PATCHES
from tests.simulation.sabotage_lanes import PATCHES, Patch
from tests.simulation.sabotage_splits import SPLIT_MACHINES, SPLIT_PATCHES
from tests.simulation.sabotage_waits import WAITS_PATCHES
from tests.simulation.traffic import NO_SPLITS, Splits
from tests.simulation.world import Machines

HARSH: Final = Faults(
    repetition=0.5,
    delay_ms_max=5,
    late=0.4,
    crash=0.03,
    power_cut=0.5,
    slow_disk_ms_max=1_000,
    links_tell=False,
)
"""For bugs that need a crash and a late message at exactly the right moment."""

JUMBLED: Final = Faults(repetition=0.5, delay_ms_max=300)
"""For bugs that need reordered messages but complete epochs."""

REPEATED: Final = Faults(repetition=0.9, delay_ms_max=60)
"""For bugs that need an old message after a newer one, within a lane."""

LOSSY: Final = Faults(loss=0.1, repetition=0.5, delay_ms_max=20)
"""For bugs that need a lane to end while a message is missing."""

STRAGGLING: Final = Faults(repetition=0.5, delay_ms_max=300, late=0.2)
"""For bugs that need a message of an earlier round in the middle of a lane."""

CALM: Final = Faults(delay_ms_max=20)
"""For bugs that need lanes with many batches, and no fault."""

LATE: Final = Faults(repetition=0.5, delay_ms_max=20, late=0.2, crash=0.005, power_cut=0.5)
"""For bugs that need a fault in the middle of a lane."""


class Planted(NamedTuple):
    """A bug, and the conditions that expose it. Without `faults`, each seed draws its own."""

    machines: Machines = Machines()
    faults: Faults | None = None
    patch: Patch | None = None
    only: tuple[str, ...] = ()
    """The kinds of transactions that expose it, as in `traffic`."""
    splits: Splits = NO_SPLITS


_CONTENDED: Final = (
    "always waits",
    "commits without locks",
    "grants every lock",
    "tells readers no position",
)
"""Bugs that need the batches of several shards to meet."""

_FAULTS: Final = {
    "accepts old credits": REPEATED,
    "wounds prepared tickets": LATE,
    "commits twice": JUMBLED,
    "executes repeated submissions": LOSSY,
    "answers before commits arrive": LOSSY,
    **dict.fromkeys(_CONTENDED, CALM),
    "never asks again": JUMBLED,
}

_ONLY: Final = {
    "accepts old credits": ("create", "fund", "far"),
    "wounds prepared tickets": ("spawn", "deploy"),
    **dict.fromkeys(_CONTENDED, ("relay",)),
    "executes repeated submissions": ("call",),
    "answers before commits arrive": ("call",),
    "commits runs on stale copies": ("save", "relay"),
    "returns only the first writes": ("relay",),
    "doesn't update the loan": ("relay",),
    "gives stand-ins the home key": ("create", "relay"),
    "prepares too early": ("call", "spawn"),
    "ignores wounds": ("call", "spawn"),
    "never asks again": ("call",),
    "ignores missed blocks": ("create", "recall", "fund"),
    "remembers late answers": ("create", "recall", "fund"),
}

_SPLITS: Final = {
    "splits again": Splits(1, 2),
    "splits at once": Splits(1, 2),
}

PLANTED: Final[dict[str, Planted]] = {
    "commits before persisting": Planted(Machines(root=machines.CommitsBeforePersisting)),
    "never syncs root blocks": Planted(Machines(root=machines.NeverSyncsRootBlocks)),
    "welcomes too early": Planted(Machines(root=machines.WelcomesTooEarly), HARSH, only=("near",)),
    "continues without answers": Planted(Machines(root=machines.ContinuesWithoutResponses)),
    "follows the clock backwards": Planted(Machines(root=machines.FollowsTheClockBackwards)),
    "shows sealed blocks": Planted(Machines(shard=machines.ShowsSealedBlocks)),
    "never syncs sealed blocks": Planted(Machines(shard=machines.NeverSyncsSealedBlocks)),
    "skips replay": Planted(Machines(shard=machines.SkipsReplay)),
    "accepts old welcomes": Planted(
        Machines(shard=machines.AcceptsOldWelcomes), HARSH, only=("near",)
    ),
    "accepts other rounds": Planted(
        Machines(shard=machines.AcceptsOtherRounds), STRAGGLING, only=("far",)
    ),
    "loses money": Planted(Machines(shard=machines.LosesMoney)),
    **{
        name: Planted(Machines(), _FAULTS.get(name), patch, _ONLY.get(name, ()))
        for name, patch in (PATCHES | GATEWAY_PATCHES).items()
    },
    **{name: Planted(patch=patch, only=("near",)) for name, patch in WAITS_PATCHES.items()},
    **{
        name: Planted(machines_, splits=_SPLITS.get(name, Splits(2, 1)))
        for name, machines_ in SPLIT_MACHINES.items()
    },
    **{
        name: Planted(Machines(), None, patch, (), _SPLITS.get(name, Splits(2, 1)))
        for name, patch in SPLIT_PATCHES.items()
    },
}

FOUND_BY: Final = {
    "welcomes too early": 131,
    "skips replay": 16,
    "forgets positions": 4,
    "accepts old welcomes": 82,
    "accepts other rounds": 8,
    "returns only the first writes": 8,
    "doesn't update the loan": 3,
    "commits without locks": 90,
    "knows contracts too early": 35,
    "prepares too early": 40,
    "ignores wounds": 17,
    "reuses ticket numbers": 105,
    "drops old destinations": 27,
    "debits twice": 25,
    "accepts old answers": 25,
    "accepts old credits": 44,
    "accepts everything": 27,
    "ignores missed blocks": 75,
    "remembers late answers": 4,
    "continues alone": 12,
    "hides its sweep": 4,
    "shows foreign money": 12,
    "hides the cursor": 4,
    "forgets its place": 18,
    "commits before persisting": 1,
    "doesn't judge": 5,
    "answers before commits arrive": 13,
    "executes repeated submissions": 59,
    "tells readers no position": 237,
}
"""The first seed to try for bugs that few seeds find."""
