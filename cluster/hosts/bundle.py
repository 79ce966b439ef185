"""The bundle: one file with all that a host of a cluster begins with, and so with every secret.

It is a gzipped tar archive of the files that `quarkparsec new-cluster` writes, in a folder `data`. So `tar` can
unpack it, and an archive that `tar` has made of a data directory is a bundle, too. Only those files are taken.
"""

from __future__ import annotations

import io
import re
import tarfile
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.access.former_secrets import cluster_mark, former_marks
from cluster.configuration.cluster_file import CONFIG_FILE, load_secrets
from cluster.disk.durable import is_private, make_folder, write_file
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.wire.session import SECRET_BYTES

_PUBLIC: Final = r"genesis\.(json|summary)|withdrawn-tokens\.txt|etcd/(cert\.pem|[^/]+\.yml)"
_FILES: Final = re.compile(
    rf"{_PUBLIC}|cluster\.json|secret|jwt\.hex|(producer|faucet|token)\.key|etcd/(key\.pem|password)"
)


def pack(directory: DataDirectory, path: Path, *, replace: bool = False) -> None:
    """Write the bundle of a data directory. Only its owner can read it. Raises OSError."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", dereference=True) as archive:
        for name in _names(directory):
            archive.add(directory.path / name, f"data/{name}")
    write_file(path, packed.getvalue(), private=True, replace=replace)


def repack(directory: DataDirectory, path: Path) -> None:
    """Write a bundle again, unless it has what the data directory has. Raises OSError."""
    files = {name: (directory.path / name).read_bytes() for name in _names(directory)}
    with suppress(InvalidInput, FileNotFoundError):
        if _read(path) == files:
            return
    pack(directory, path, replace=True)


def unpack(path: Path, directory: DataDirectory, rollback: Rollback) -> None:
    """Fill a data directory, unless it has this cluster already. Raises InvalidInput, Rejected, OSError."""
    files = _read(path)
    if directory.config.exists():
        if not _is_of_cluster(files[directory.secret.name], directory):
            raise Rejected(
                f"{path} has another secret than the cluster in {directory.path}; "
                "leave out --bundle, or choose another --data-dir"
            )
        return
    for name, contents in files.items():  # an interrupted start has left the same ones
        if (directory.path / name).exists() and (directory.path / name).read_bytes() != contents:
            raise Rejected(f"{directory.path} already holds {name}; choose another --data-dir")
    for name in sorted(files, key=lambda name: name == CONFIG_FILE):
        target = directory.path / name
        rollback.watch_folders(target.parent)
        rollback.watch(target)
        make_folder(target.parent)
        write_file(target, files[name], private=not re.fullmatch(_PUBLIC, name))


def _names(directory: DataDirectory) -> list[str]:
    files = sorted([*directory.path.glob("*"), *directory.path.glob("etcd/*")])
    return [*filter(_FILES.fullmatch, (str(each.relative_to(directory.path)) for each in files))]


def _is_of_cluster(held: bytes, directory: DataDirectory) -> bool:
    """Whether a data directory has one of a bundle's secrets, or has replaced one while `run-host` didn't run."""
    known = {*map(cluster_mark, load_secrets(directory.secret)), *former_marks(directory.path)}
    starts = range(0, len(held), SECRET_BYTES)
    return any(cluster_mark(held[start : start + SECRET_BYTES]) in known for start in starts)


def _read(path: Path) -> dict[str, bytes]:
    """The files of a bundle, by their paths in the data directory."""
    if path.is_dir():
        raise InvalidInput(
            f"{path} is a folder; name the file that new-cluster --bundle has written"
        )
    if not is_private(path):
        raise InvalidInput(
            f"{path} holds every secret, but is readable by others; run `chmod 600 {path}`"
        )
    files = {}
    try:
        with tarfile.open(path, "r:gz") as archive:
            for entry in archive:
                name = entry.name.removeprefix("./").partition("/")[2]
                file = archive.extractfile(entry) if entry.isfile() else None
                if file is not None and _FILES.fullmatch(name):
                    files[name] = file.read()
            while archive.fileobj and archive.fileobj.read(io.DEFAULT_BUFFER_SIZE):
                pass  # gzip's checksum is at the end
    except (tarfile.TarError, EOFError, zlib.error, OSError) as error:
        raise InvalidInput(f"{path} is damaged, or not a cluster's bundle: {error}") from error
    if missing := {CONFIG_FILE, "genesis.json", "secret", "jwt.hex"} - files.keys():
        raise InvalidInput(f"{path} is not a cluster's bundle: it has no {min(missing)}")
    return files
