"""Disaster recovery: runs a copy of one etcd member as a single-node cluster, to read its data without a quorum."""

import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from cluster.configuration.cluster_file import Endpoint
from cluster.disk.durable import copy_file, make_folder, write_file
from cluster.disk.records import crc32c
from cluster.etcd.member import environment
from cluster.limits import ETCD_TIMEOUT_MS, HOST_CHANGE_MS
from cluster.local.directory.etcd_member import check_installed
from cluster.local.directory.ports import PortReservations
from cluster.local.directory.shape import LOOPBACK
from cluster.master.consensus.etcd_client import Access, Etcd, get
from cluster.runtime.driver import now_ms
from quarkparsec.errors import Corrupt, Unavailable

CHECKED_BYTES: Final = 2**23
"""The end of the log whose checksums are verified, in about a second. A power cut tears only the last write, and etcd
verifies all of them later."""

_ENTRY, _STATE, _CHECKSUM = 2, 3, 4
"""Kinds of records. The last one begins a file, and repeats the checksum of the file before."""


@contextmanager
def copy_alone(
    member: Path, access: Access, folder: Path, *, with_tail: bool = False
) -> Iterator[Etcd]:
    """Copy the data of `member` into `folder`, run etcd on the copy, and yield a client. Raises QuarkparsecError,
    OSError.

    The copy listens on loopback, and has no certificate, so it can't reach the former members. `with_tail`: also show
    the last entries, which the member hasn't yet recorded as committed.
    """
    check_installed()
    for part in ("member/snap", "member/wal"):  # the log mustn't be older than the database
        make_folder(folder / part)
        for file in (member / part).iterdir():
            if file.suffix != ".tmp":
                copy_file(file, folder / part / file.name)
    if with_tail:
        commit_tail(folder / "member/wal")
    with PortReservations() as ports:
        first = access.endpoints[0].port + 2
        client, peer = (
            Endpoint(LOOPBACK, port) for port in ports.next_free(LOOPBACK, first, 2, ())
        )
        command = [
            "etcd",
            "--force-new-cluster",
            f"--data-dir={folder}",
            f"--listen-peer-urls={peer.url}",
        ]
        command += [f"--{side}-client-urls={client.url}" for side in ("listen", "advertise")]
        quiet = subprocess.DEVNULL
        with (
            closing(Etcd(Access((client,), None, access.login))) as etcd,
            subprocess.Popen(command, env=environment(), stdout=quiet, stderr=quiet) as process,
        ):
            try:
                _until_answering(etcd, process)
                yield etcd
            finally:
                process.kill()


def _until_answering(etcd: Etcd, process: subprocess.Popen[bytes]) -> None:
    """Wait until `etcd` serves a read. Raises Unavailable if `process` exits first, or on a timeout."""
    deadline_ms = now_ms() + HOST_CHANGE_MS
    while process.poll() is None:
        try:
            etcd.read([get("/")], ETCD_TIMEOUT_MS)
        except Unavailable:
            if now_ms() > deadline_ms:
                raise
        else:
            return
    raise Unavailable(
        f"etcd can't start with this data, and exited with status {process.returncode}"
    )


class _Record(NamedTuple):
    """A record of etcd's write-ahead log.

    A frame is: length (7 bytes, little-endian) ‖ 0x80 + padding, or 0 (1 byte) ‖ record ‖ padding to 8 bytes. The
    record is a protobuf message with the fields 1: kind, 2: the CRC-32C of all records' data so far, 3: data.
    """

    kind: int
    checksum: int
    data: memoryview
    end: int
    """Where the next frame begins."""


def commit_tail(folder: Path) -> None:
    """Raise the commit index of the write-ahead log in `folder` to its last intact entry. Raises Corrupt, OSError.

    etcd syncs an entry before acknowledging it, but doesn't sync the later commit index. `--force-new-cluster` drops
    the entries after the commit index on the disk, and no flag keeps them. So this appends a higher commit index.
    """
    # A file begins with the present state, but the last one may have no entry yet.
    paths = sorted(folder.glob("*.wal"))[-2:]
    term = vote = committed = last_index = 0
    contents, records = b"", list[_Record]()
    try:
        for path in paths:
            contents = path.read_bytes()
            records = _intact(list(_records(memoryview(contents))))
            for record in records:
                if record.kind == _STATE:
                    term, vote, committed, _ = _fields(record.data)
                elif record.kind == _ENTRY:  # it replaces all entries from its index on
                    _, entry_term, last_index, _ = _fields(record.data)
                    term = max(term, entry_term)
    except ValueError as error:
        raise Corrupt(f"etcd's log is damaged: {error}") from error
    if records and last_index > committed:
        frame = _state_frame(records[-1].checksum, _numbers(term, vote, last_index))
        write_file(paths[-1], [contents[: records[-1].end], frame])


def _records(file: memoryview) -> Iterator[_Record]:
    """Yield a file's records, up to its unused space or an incomplete one."""
    start = 0
    while start + 8 < len(file) and (size := int.from_bytes(file[start : start + 7], "little")):
        end = start + 8 + size + -size % 8
        try:
            kind, checksum, _, data = _fields(file[start + 8 : start + 8 + size])
        except ValueError:
            return
        if end > len(file):
            return
        yield _Record(kind, checksum, data, end)
        start = end


def _intact(records: list[_Record]) -> list[_Record]:
    """Return the records before the first torn one."""
    for position, record in enumerate(records):
        is_checked = record.kind != _CHECKSUM and record.end > records[-1].end - CHECKED_BYTES
        if is_checked and crc32c(records[position - 1].checksum, record.data) != record.checksum:
            return records[:position]
    return records


def _state_frame(checksum: int, state: bytes) -> bytes:
    """Encode a frame with the Raft `state`, continuing the log's `checksum`."""
    record = _numbers(_STATE, crc32c(checksum, state)) + bytes((3 << 3 | 2, len(state))) + state
    padding = -len(record) % 8
    header = len(record).to_bytes(7, "little") + bytes((0x80 + padding if padding else 0,))
    return header + record + bytes(padding)


def _fields(message: memoryview) -> tuple[int, int, int, memoryview]:
    """Return the numbers in a protobuf message's fields 1 to 3, and its field of bytes. Raises ValueError."""
    numbers, data = dict[int, int](), message[:0]
    while message:
        key, message = _take_varint(message)
        value, message = _take_varint(message)
        if key & 7 == 2:
            data, message = message[:value], message[value:]
        elif key and not key & 7:
            numbers[key >> 3] = value
        else:
            raise ValueError("a field is malformed")
    return numbers.get(1, 0), numbers.get(2, 0), numbers.get(3, 0), data


def _take_varint(message: memoryview) -> tuple[int, memoryview]:
    value = 0
    for position, byte in enumerate(message[:10]):
        value |= (byte & 0x7F) << 7 * position
        if byte < 0x80:
            return value, message[position + 1 :]
    raise ValueError("a varint is cut off")


def _numbers(*values: int) -> bytes:
    """Encode numbers as the first fields of a protobuf message."""
    encoded = bytearray()
    for field, value in enumerate(values, 1):
        encoded.append(field << 3)
        encoded.extend(
            value >> shift & 0x7F | 0x80 for shift in range(0, value.bit_length() or 1, 7)
        )
        encoded[-1] &= 0x7F
    return bytes(encoded)
