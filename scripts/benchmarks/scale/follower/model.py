"""One run of a follower. Its process isn't the producer's, so it finds nothing that the producer has computed."""

from __future__ import annotations

import logging
import os
import sys
from pathlib import Path

import msgspec

from benchmarks.scale.patches import replace_in_node, replace_library
from benchmarks.scale.setting import PREFETCHED_BLOCKS, Modelled, Setting
from benchmarks.scale.virtual.world import World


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
