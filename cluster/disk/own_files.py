"""Which files in a data directory the node has written, so that commands delete no others.

Files are known by their names. A database, the data of an etcd member and an unfinished draft count as a whole. In
all other folders, each entry counts by itself, and the folder stays if it holds anything else.
"""

import contextlib
import re
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

from cluster.disk import bounded
from cluster.disk.checkpoint import is_database
from quarkparsec.codec.json_text import read_json
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import MALFORMED, InvalidInput

_CONFIG: Final = "cluster.json"
_SECRET_SIZES: Final = {"secret": 32, "jwt.hex": 65}
_KEYS: Final = (*_SECRET_SIZES, "producer.key", "member.key", "faucet.key", "token.key")

_DRAFT: Final = r"(\.\d+\.new)?"
"""What follows the name of a file while it is being written."""

_FILES: Final = (
    r"cluster\.json|last-valid\.json|genesis\.(json|summary)|secret|jwt\.hex|(producer|member|faucet|token)\.key"
    r"|pace-override\.json|txpool\.journal|migration\.txt|rewound-\d+\.txt|unfinished-rewind|withdrawn-tokens\.txt"
    r"|former-secrets\.txt|last-backup\.txt|txpool\.crashes|roster\.json|backup-place\.txt"
    r"|backup-blocks\.json"
)
_DRAFT_FOLDERS: Final = r"unfinished-restore|(un)?finished-sync|.+\.unfinished-backup"
_DATABASE_FOLDERS: Final = r"format-2|migration|(audit|repair)-[a-z0-9_]{8}"
"""Folders of databases, whose names people might choose, too."""
_NUMBERED: Final = r"master|(master|slave|etcd|gateway)-\d+"
_IN_PROCESS: Final = (
    r"topology|txpool\.(journal|crashes)|member|new"
    r"|shard-\d+(\.(copy|whole)-\d+-\d+|\.gone|\.draft|\.damaged-\d+)?"
)
_IN_FOLDERS: Final = {
    "evidence": r"(block-\d+|member-0x[0-9a-f]{40})\.json",
    "sources": r"[0-9a-f]+\.json",
    "etcd": r"(cert|key|member-.+)\.pem|password|member(\.damaged)?|(un)?supervised",
}


def has_cluster(folder: Path) -> bool:
    """Return whether `folder` holds something that only a cluster writes. A file name alone proves nothing."""
    has_secrets = all(
        (folder / name).is_file() and (folder / name).stat().st_size == size
        for name, size in _SECRET_SIZES.items()
    )
    return (
        has_secrets
        or bool(configured_names(folder))
        or (folder / "genesis.summary").is_file()
        or any(is_database(path) for path in _named(folder, r"master(-\d+)?"))
        or any(_named(folder, _DRAFT_FOLDERS))
    )


def configured_names(folder: Path) -> set[str]:
    """Return the process names in the cluster.json of `folder`, of any release. Empty if there is no such file."""
    with contextlib.suppress(
        OSError, InvalidInput, ValueError, TypeError, AttributeError, *MALFORMED
    ):
        config: Any = read_json(plain_json(bounded.read_file(folder / _CONFIG, bounded.JSON_TEXT)))
        if {"genesis", "secret", "slaves"} <= config.keys():
            kinds = (config.get(kind, ()) for kind in ("masters", "slaves", "gateways"))
            return {str(process.get("name")) for kind in kinds for process in kind}
    return set()


def keys_in(folder: Path) -> list[Path]:
    """Return the files in `folder` that are named like a cluster's secret or key."""
    return [folder / name for name in _KEYS if (folder / name).exists()]


def own_paths(folder: Path) -> list[Path]:
    """Return what the node has written into the data directory `folder`, except its lock, in a safe order for
    `delete_all`.

    The configuration comes first, so that nothing starts with half of the data. The root chains come late, because
    no other chain is created beside one. The secrets come last: they show that the rest was a cluster's.
    """
    locks = [path for path in _named(folder, "lock-.+") if _is_lock_file(path)]
    known = configured_names(folder) | {path.name.removeprefix("lock-") for path in locks}
    name = "|".join([_NUMBERED, *map(re.escape, known)])
    found = [path for path in _named(folder, f"({_FILES}){_DRAFT}") if not path.is_dir()]
    found += _named(folder, _DRAFT_FOLDERS)
    found += filter(_is_working_folder, _named(folder, _DATABASE_FOLDERS))
    in_folders = {
        "logs": rf"({name})(-\d+)?\.log(\.1)?",
        "run": rf"({name})(-\d+)?\.(pid|start\.json)|start\.json",
    }
    for subfolder, pattern in (_IN_FOLDERS | in_folders).items():
        ours = [*_named(folder / subfolder, f"({pattern}){_DRAFT}")]
        if subfolder == "etcd":
            ours += filter(_configures_member, _named(folder / subfolder, rf".+\.yml{_DRAFT}"))
        found += _within(folder / subfolder, ours)
    for follower in _named(folder, r"follower-\d+"):
        if has_cluster(follower):
            found += _within(follower, [*own_paths(follower), *_named(follower, "lock")])
    processes = _named(folder, rf"({name})(\.damaged)?")
    for process in sorted(filter(Path.is_dir, processes), key=is_database):
        found += process_paths(process)
    first, last = [folder / _CONFIG], [folder / name for name in _SECRET_SIZES]
    return sorted([*found, *locks], key=lambda path: (path not in first, path in last))


def process_paths(folder: Path) -> list[Path]:
    """Return what a master, a slave or an etcd member has written into its `folder`, in the order for
    `delete_all`."""
    if is_database(folder) or folder.is_symlink():
        return [folder]
    return _within(folder, _named(folder, f"({_IN_PROCESS}){_DRAFT}"))


def delete_all(paths: Iterable[Path]) -> None:
    """Delete files, links and folders. Raises OSError."""
    for path in paths:
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)


def _named(folder: Path, pattern: str) -> Iterator[Path]:
    if folder.is_dir():
        yield from (path for path in sorted(folder.iterdir()) if re.fullmatch(pattern, path.name))


def _within(folder: Path, ours: Iterable[Path]) -> list[Path]:
    """Return the paths `ours`, followed by `folder` itself if it holds nothing else."""
    found = list(ours)
    is_all = folder.is_dir() and not folder.is_symlink() and set(folder.iterdir()) <= set(found)
    return [*found, folder] if is_all else found


def _configures_member(path: Path) -> bool:
    """Return whether `path` is an etcd configuration that the node has written. Its name, an address, doesn't show
    that."""
    return path.is_file() and b"\ndata-dir: etcd/member\n" in bounded.read_file(path, bounded.NOTE)


def _is_lock_file(path: Path) -> bool:
    return path.is_file() and not path.stat().st_size


def _is_working_folder(folder: Path) -> bool:
    """Return whether `folder` is empty or contains databases, as the node's working folders do."""
    inside = list(folder.rglob("*"))
    return folder.is_dir() and (not inside or any(map(is_database, filter(Path.is_dir, inside))))
