"""Starts runs of the model, several at once."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from benchmarks.local_cluster import scratch_folder, with_output
from benchmarks.results import console
from benchmarks.scale.setting import Modelled, Setting
from cluster import ROOT
from quarkparsec.errors import Unavailable

TIMEOUT_S: Final = 3_600
"""The time that one run may take."""


def run_all(settings: Sequence[Setting], jobs: int, code: Path = ROOT) -> list[Modelled]:
    """Model the node in the folder `code` for each setting, `jobs` at a time. Raises Unavailable if a run fails."""

    async def together() -> list[Modelled]:
        cores = asyncio.Semaphore(jobs)
        # The longest begin first, so that all cores end at about the same time.
        by_size = sorted(
            settings, key=lambda setting: (setting.slaves, setting.users), reverse=True
        )
        found = await asyncio.gather(*(_run(setting, cores, code) for setting in by_size))
        return [found[by_size.index(setting)] for setting in settings]

    return asyncio.run(together())


async def _run(setting: Setting, cores: asyncio.Semaphore, code: Path) -> Modelled:
    async with cores:
        with scratch_folder() as folder:
            (folder / "setting.json").write_bytes(msgspec.json.encode(setting))
            name = f"{setting.load} on {setting.slaves} slaves"
            await run_in(folder, name, code)
            found = msgspec.json.decode((folder / "modelled.json").read_bytes(), type=Modelled)
    console.print(
        f"{name}: {found.per_s:,.0f} a second, after {found.cpu_s:.0f} s of CPU", style="dim"
    )
    return found


async def run_in(folder: Path, name: str, code: Path, module: str = "model") -> None:
    """Run a module of this package on the setting in a folder. Raises Unavailable if it fails."""
    if await _status_of_run(folder, code, module):
        raise Unavailable(with_output(f"the model of {name} failed:", folder / "output"))


async def _status_of_run(folder: Path, code: Path, module: str) -> int:
    paths = os.pathsep.join(map(str, (code, ROOT / "scripts")))
    with (folder / "output").open("wb") as output:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-P", "-m", f"benchmarks.scale.{module}", folder),
            env=os.environ | {"PYTHONPATH": paths},
            stdout=output,
            stderr=output,
        )
    try:
        async with asyncio.timeout(TIMEOUT_S):
            return await process.wait()
    except TimeoutError:
        raise Unavailable(f"a run of the model took more than {TIMEOUT_S} s") from None
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
