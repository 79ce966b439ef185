"""What the launcher knows of the etcd members, which keep the log of several masters. cluster/etcd/ runs them.

When all members are new, their folders get a mark. So a folder without data and mark has lost its data.
"""

import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from cluster.configuration.cluster_file import ClusterConfig
from cluster.disk.durable import make_folder, write_file
from quarkparsec.errors import Unavailable

NEW_MARK: Final = "new"


def etcd_member_names(config: ClusterConfig) -> list[str]:
    """Return the names of the etcd members that the launcher runs."""
    return config.etcd.names if config.etcd else []


def check_installed() -> None:
    """Raise Unavailable if there is no etcd on this machine."""
    if shutil.which("etcd") is None:
        raise Unavailable(
            "several replicas need etcd, which isn't installed; run `apt-get install etcd-server`"
        )


def has_data(folder: Path) -> bool:
    """Return whether the member in `folder` has a write-ahead log. One that failed to join leaves only other
    files."""
    return (folder / "member" / "wal").exists()


def mark_as_new(folders: Sequence[Path]) -> None:
    """Create and mark the folders of all members, if none of them has data. A crash may have left some unmarked."""
    if not any(map(has_data, folders)):
        for folder in folders:
            make_folder(folder, private=True)
            write_file(folder / NEW_MARK, b"")
