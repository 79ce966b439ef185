"""Installs hardhat's node, with a Node.js that is new enough for it."""

from __future__ import annotations

import platform
import sys
from pathlib import Path
from typing import Final

import orjson

from benchmarks.npm import run_npm

VERSION: Final = "3.18.0"
NODE_VERSION: Final = "22.24.0"


def hardhat_command() -> list[object]:
    """The command that starts the node. It is installed if it is missing. Raises Unavailable."""
    folder = Path(sys.prefix) / f"hardhat-{VERSION}"
    system = f"linux-{'x64' if platform.machine() == 'x86_64' else 'arm64'}"
    config, modules = folder / "hardhat.config.js", folder / "node_modules"

    def install(package: str) -> None:
        advice = "the comparison needs hardhat; install Node.js with npm"
        run_npm("install", package, "--prefix", str(folder), without_npm=advice)

    if not config.exists():
        folder.mkdir(exist_ok=True)
        (folder / "package.json").write_text('{"type": "module"}')
        install(f"hardhat@{VERSION}")
        install(f"node-{system}@{NODE_VERSION}")
        # On an older Node.js, npm leaves out hardhat's engine.
        engine = orjson.loads((modules / "@nomicfoundation/edr/package.json").read_bytes())
        install(f"{engine['name']}-{system}-gnu@{engine['version']}")
        config.write_text("export default {};")
    # hardhat runs only within its project.
    return [
        "env",
        "-C",
        folder,
        modules / f"node-{system}/bin/node",
        modules / "hardhat/dist/src/cli.js",
        "node",
    ]
