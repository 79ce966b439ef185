"""The `quarkparsec` command of this checkout, for tests that run what the manual prints."""

import sys
from pathlib import Path

from click.testing import CliRunner

from cluster import ROOT

_COMMAND = f"""#!{sys.executable}
import sys

sys.path.insert(0, {str(ROOT)!r})
from cluster.commands.entry import main

if __name__ == "__main__":
    main()
"""


def install_command(folder: Path) -> None:
    """Put the command into a folder, as pip would. The caller puts that folder on the PATH."""
    (folder / "quarkparsec").write_text(_COMMAND)
    (folder / "quarkparsec").chmod(0o755)


def runner_with_stderr() -> CliRunner:
    """A runner whose results have standard error apart. Before click 8.2, that must be asked for."""
    runner = CliRunner()
    runner.mix_stderr = False
    return runner
