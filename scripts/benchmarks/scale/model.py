"""One run of the model. It needs a process of its own, whose clocks are replaced before the node is imported."""

from __future__ import annotations

import logging
import os
import sys
import time
from pathlib import Path

import msgspec

from benchmarks.scale.patches import replace_in_node, replace_library
from benchmarks.scale.setting import Setting
from benchmarks.scale.virtual.world import World


def main(folder: Path) -> None:
    """Read setting.json in a folder, and write modelled.json."""
    setting = msgspec.json.decode((folder / "setting.json").read_bytes(), type=Setting)
    world = World(setting.round_trip_ms / 2_000)
    replace_library(world)
    runs = replace_in_node(world, has_etcd=setting.replicas > 1)
    from benchmarks.scale.measuring import measure

    logging.basicConfig(level=logging.WARNING)
    if setting.is_scaled:
        world.scale_to_reference_core()
    found = measure(world, folder, setting, runs)._replace(cpu_s=time.process_time())
    (folder / "modelled.json").write_bytes(msgspec.json.encode(found))
    os._exit(0)  # the virtual processes are still running, and their data is thrown away


if __name__ == "__main__":
    main(Path(sys.argv[1]))
