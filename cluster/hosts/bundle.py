"""The bundle: one archive with all the files that a new host needs, including every secret.

It is a gzipped tar archive of the files that `quarkparsec new-cluster` writes, in a folder `data`. So `tar` can
unpack it, and an archive that `tar` has made of a data directory is a bundle, too. Only those files are taken.
"""

import gzip
import io
import re
import tarfile
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.access.former_secrets import cluster_mark, former_marks
from cluster.configuration.cluster_file import CONFIG_FILE, load_secrets
from cluster.disk import bounded
from cluster.disk.durable import is_private, make_folder, write_file
from cluster.local.directory.layout import DataDirectory
from cluster.local.directory.rollback import Rollback
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.wire.session import SECRET_BYTES

_PUBLIC: Final = (
    r"genesis\.(json|summary)|(withdrawn-tokens|backup-place)\.txt|etcd/(cert\.pem|[^/]+\.yml)"
)
_FILES: Final = re.compile(
    rf"{_PUBLIC}|cluster\.json|secret|jwt\.hex|(producer|faucet|token)\.key|etcd/(key\.pem|password)"
)

INFLATED_BYTES_MAX: Final = 64 * 2**30
"""An archive of a whole data directory has its databases, too. Skipping so much takes minutes."""
ENTRIES_MAX: Final = 200_000
"""Databases of that size have some 30,000 files."""
HEADER_BYTES_MAX: Final = 2**16
"""The names and attributes of one entry. tarfile reads as many of them into memory as the archive announces."""
SMALL_FILES: Final = bounded.FileKind("a bundle's files beside its genesis file", 128 * 2**20)
"""Twice the longest list of withdrawn tokens."""


class _Inflater(gzip.GzipFile):
    """The tar archive inside a bundle, which raises TarError instead of inflating past a limit."""

    allowance = HEADER_BYTES_MAX
    """How many more bytes may be read into memory."""

    def read(self, size: int | None = -1) -> bytes:
        if size is None or not 0 <= size <= self.allowance:
            raise tarfile.ReadError("a header or the padding is too long")
        self.allowance -= size
        return super().read(size)


def pack(directory: DataDirectory, path: Path, *, replace: bool = False) -> None:
    """Write the bundle of a data directory. Only its owner can read it. Raises OSError."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", dereference=True) as archive:
        for name in _names(directory):
            archive.add(directory.path / name, f"data/{name}")
    write_file(path, packed.getvalue(), private=True, replace=replace)


def repack(directory: DataDirectory, path: Path) -> None:
    """Rewrite the bundle at `path`, unless it already matches `directory`. Raises OSError."""
    files = {
        name: bounded.read_file(directory.path / name, _kind_of(name))
        for name in _names(directory)
    }
    with suppress(InvalidInput, FileNotFoundError):
        if _read(path) == files:
            return
    pack(directory, path, replace=True)


def unpack(path: Path, directory: DataDirectory, rollback: Rollback) -> None:
    """Extract the bundle at `path` into `directory`, unless that already holds this cluster. Raises InvalidInput,
    Rejected, OSError.

    A directory with a cluster needs no bundle: `repack` writes a missing one.
    """
    if directory.config.exists() and not path.exists():
        return
    files = _read(path)
    if directory.config.exists():
        if not _is_of_cluster(files[directory.secret.name], directory):
            raise Rejected(
                f"{path} has another secret than the cluster in {directory.path}; "
                "leave out --bundle, or choose another --data-dir"
            )
        return
    for name, contents in files.items():  # an interrupted start has left the same ones
        if (directory.path / name).exists() and bounded.read_file(
            directory.path / name, _kind_of(name)
        ) != contents:
            raise Rejected(f"{directory.path} already holds {name}; choose another --data-dir")
    for name in sorted(files, key=lambda name: name == CONFIG_FILE):
        target = directory.path / name
        rollback.watch_folders(target.parent)
        rollback.watch(target)
        make_folder(target.parent)
        write_file(target, files[name], private=not re.fullmatch(_PUBLIC, name))


def _names(directory: DataDirectory) -> list[str]:
    files = sorted([*directory.path.glob("*"), *directory.path.glob("etcd/*")])
    return [*filter(_FILES.fullmatch, (str(file.relative_to(directory.path)) for file in files))]


def _is_of_cluster(held: bytes, directory: DataDirectory) -> bool:
    """Return whether one of a bundle's secrets (`held`) is a current or a former secret of `directory`."""
    known = {*map(cluster_mark, load_secrets(directory.secret)), *former_marks(directory.path)}
    starts = range(0, len(held), SECRET_BYTES)
    return any(cluster_mark(held[start : start + SECRET_BYTES]) in known for start in starts)


def _read(path: Path) -> dict[str, bytes]:
    """Return the files of the bundle at `path`, by their paths in the data directory. Raises InvalidInput."""
    if path.is_dir():
        raise InvalidInput(
            f"{path} is a folder; name the file that new-cluster --bundle has written"
        )
    if not is_private(path):
        raise InvalidInput(
            f"{path} holds every secret, but is readable by others; run `chmod 600 {path}`"
        )
    try:
        with _Inflater(path) as stream:
            files = _extract(stream)
    except (
        tarfile.TarError,
        EOFError,
        zlib.error,
        OSError,
        ValueError,
        IndexError,
        RecursionError,
    ) as error:
        raise InvalidInput(f"{path} is damaged, or not a cluster's bundle: {error}") from error
    if missing := {CONFIG_FILE, "genesis.json", "secret", "jwt.hex"} - files.keys():
        raise InvalidInput(f"{path} is not a cluster's bundle: it has no {min(missing)}")
    return files


def _extract(stream: _Inflater) -> dict[str, bytes]:
    """Read the cluster's files from an archive, and skip all others. Raises TarError, OSError."""
    files, small_bytes, all_bytes = {}, 0, 0
    with tarfile.open(fileobj=stream, mode="r:") as archive:
        for count, entry in enumerate(iter(archive.next, None), 1):
            all_bytes += entry.size
            if count > ENTRIES_MAX or max(all_bytes, archive.offset) > INFLATED_BYTES_MAX:
                raise tarfile.ReadError(
                    f"it has more than {ENTRIES_MAX:,} entries, or {INFLATED_BYTES_MAX:,} bytes"
                )
            if entry.size < 0:
                raise tarfile.ReadError("an entry has a negative size")
            name = entry.name.removeprefix("./").partition("/")[2]
            file = archive.extractfile(entry) if entry.isfile() else None
            if file is not None and _FILES.fullmatch(name):
                kind, stream.allowance = _kind_of(name), entry.size
                small_bytes += (entry.size + len(name)) * (kind is SMALL_FILES)
                bounded.check_size(name, small_bytes if kind is SMALL_FILES else entry.size, kind)
                files[name] = bounded.read_stream(file, name, kind)
            archive.members.clear()  # type: ignore[attr-defined]  # tarfile would keep every header
            stream.allowance = HEADER_BYTES_MAX
    stream.allowance = SMALL_FILES.bytes_max
    while stream.read(io.DEFAULT_BUFFER_SIZE):
        pass  # gzip's checksum is at the end
    return files


def _kind_of(name: str) -> bounded.FileKind:
    return bounded.GENESIS_TEXT if name.startswith("genesis.") else SMALL_FILES
