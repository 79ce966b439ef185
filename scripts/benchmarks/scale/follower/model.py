"""One run of a follower. Its process isn't the producer's, so it finds nothing that the producer has computed."""

from __future__ import annotations

import logging
import os
import sys
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from benchmarks.scale.model import Modelled, Setting
from benchmarks.scale.stand_ins import replace_in_node, replace_library
from benchmarks.scale.virtual.world import World

PREFETCHED_BLOCKS: Final = 3
"""The producer's last blocks don't count for the follower. While it executes them, it has nothing left to fetch."""


class CaughtUp(NamedTuple):
    """What a follower's import of the counted blocks has come to."""

    per_s: float
    busy: dict[str, list[float]]
    """By kind of process, the share of the time for which each of the follower's has worked."""
    serving_us: dict[str, float]
    """By kind of process, the producer's time for each transaction that it has served."""


def main(folder: Path) -> None:
    """Follow the chain that `benchmarks.scale.model` has left in a folder, and write caught_up.json."""
    setting = msgspec.json.decode((folder / "setting.json").read_bytes(), type=Setting)
    produced = msgspec.json.decode((folder / "modelled.json").read_bytes(), type=Modelled)
    world = World(setting.round_trip_ms / 2_000)
    replace_library(world)
    replace_in_node(world)
    from benchmarks.scale.follower.catching_up import catch_up

    logging.basicConfig(level=logging.WARNING)
    if setting.is_scaled:
        world.scale_to_reference_core()
    end = produced.last_block + 1
    counted = range(end - setting.epochs, end - PREFETCHED_BLOCKS)
    found = catch_up(world, folder, setting.slaves, counted)
    (folder / "caught_up.json").write_bytes(msgspec.json.encode(found))
    os._exit(0)  # the virtual processes are still running, and their data is thrown away


if __name__ == "__main__":
    main(Path(sys.argv[1]))
