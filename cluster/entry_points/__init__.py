"""The entry point of an installed copy, which first checks that the name `cluster` resolves to our package.

Other projects have a module of that name, too. Ours can't be renamed, because `cluster.testing` and
`python -m cluster` are promised. So this folder is also installed outside of it, as `quarkparsec_entry`.
"""

import sys
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

_NOT_TRIED = 2
"""The exit status, as in cluster/runtime/exit_status.py."""


def find_name_clash() -> str | None:
    """Return why `import cluster` wouldn't give our package, and what to do; None if it would."""
    spec = find_spec("cluster")  # this doesn't execute a foreign module
    found = Path(spec.origin) if spec and spec.origin else None
    if found and not (found.parent / "entry_points" / "pytest_plugin.py").exists():
        return (
            f"QuarkParsec needs its own package `cluster`, but {found} has that name and comes first. "
            f"Rename that, or run the node as a command in an environment of its own"
        )
    if not (found and hasattr(import_module("cluster"), "GENESIS_FILES")):
        return (
            "another package named `cluster` has overwritten or removed files of QuarkParsec's own. "
            "Install QuarkParsec again, in an environment without that package"
        )
    return None


def main() -> None:
    """The `quarkparsec` command."""
    if clash := find_name_clash():
        sys.stderr.write(f"Error: {clash}\n")
        sys.exit(_NOT_TRIED)
    from cluster.commands.entry import main as command

    command()
