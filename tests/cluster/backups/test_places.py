"""A folder and a bucket do the same for a repository."""

import base64
import errno
import hashlib
import io
import os
import shutil
import stat
import sys
import threading
from contextlib import contextmanager, nullcontext
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import parse_qs, urlsplit

import psutil
import pytest

from cluster.backups import bucket, patience
from cluster.backups.patience import PatientPlace
from cluster.backups.place import open_place
from cluster.disk import workspace
from quarkparsec.errors import (
    Corrupt,
    DiskFull,
    InvalidInput,
    QuarkparsecError,
    Rejected,
    Unavailable,
)
from quarkparsec.maintenance.backups.repository import PlaceFull
from tests.cluster.backups.s3_server import ACCESS_KEY, BUCKET, SECRET_KEY, s3_server, troubled
from tests.cluster.free_port import free_port

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with s3_server(tmp_path_factory.mktemp("s3")) as started:
        yield started


@pytest.fixture(params=["folder", "bucket"])
def place(request, tmp_path):
    if request.param == "folder":
        return open_place(str(tmp_path))
    return open_place(request.getfixturevalue("server").url(tmp_path.name))


def test_files_are_written_listed_and_deleted(place):
    assert (place.read("a/one", 9), place.list("a")) == (None, {})
    place.write("a/one", b"old")
    place.write("a/one", b"newer")
    place.write("a/inner/two", b"2")
    place.write("ab", b"beside")
    assert (place.read("a/one", 5), place.list("a")) == (b"newer", {"one": 5, "inner": 0})
    with pytest.raises(Corrupt, match="more than 4 bytes"):
        place.read("a/one", 4)
    place.delete("a", ["one", "never there"])
    assert place.list("a") == {"inner": 0}


def test_only_the_first_creation_counts(place):
    place.create("claim", b"first")
    place.create("claim", b"second")
    assert place.read("claim", 9) == b"first"


def test_a_large_file_travels_in_pieces(place):
    contents = os.urandom(20 * 2**20)
    place.upload("full/large", io.BytesIO(contents))
    pieces = list(place.download("full/large"))
    assert b"".join(pieces) == contents
    assert max(map(len, pieces)) < len(contents) / 4
    with pytest.raises(Corrupt, match="full/other is missing"):
        list(place.download("full/other"))


def test_a_listing_has_more_files_than_one_page(server):
    place = open_place(server.url("pages"))
    for number in range(1_010):
        place.write(f"many/{number}", b"")
    assert len(place.list("many")) == 1_010


def test_the_server_of_these_tests_listens_only_on_loopback(server):
    sockets = psutil.Process(server.pid).net_connections("inet")
    assert {found.laddr.ip for found in sockets} == {"127.0.0.1"}


def test_a_folder_that_is_not_mounted_is_not_created(tmp_path):
    with pytest.raises(Rejected, match="there is no folder"):
        open_place(str(tmp_path / "disk")).write("file", b"")
    assert not (tmp_path / "disk").exists()


def test_a_full_disk_is_named_and_leaves_no_part_of_a_file(tmp_path, monkeypatch):
    def fail(_):
        raise OSError(28, os.strerror(28))

    place = open_place(str(tmp_path))
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(PlaceFull, match="full"):
        place.write("file", b"contents")
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("data_short", "place_short", "is_refused"),
    [(1, 1, True), (0, 1, False), (1, 0, False)],
    ids=["shared room", "a small disk for the backup", "a full disk under the chain"],
)
def test_a_folder_leaves_room_for_the_chain_whatever_its_device(
    data_short, place_short, is_refused, tmp_path, monkeypatch
):
    def disk_usage(folder):
        short_bytes = place_short if folder == tmp_path else data_short
        return SimpleNamespace(free=workspace.BACKUP_RESERVE_BYTES - short_bytes)

    monkeypatch.setattr(shutil, "disk_usage", disk_usage)
    with pytest.raises(DiskFull) if is_refused else nullcontext():
        open_place(str(tmp_path), data_dir=Path("/dev")).write("file", b"")
    assert (tmp_path / "file").exists() != is_refused


def test_a_share_that_cannot_sync_folders_takes_files(tmp_path, monkeypatch):
    def fsync(descriptor):
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))

    monkeypatch.setattr(os, "fsync", fsync)
    place = open_place(str(tmp_path))
    place.create("timelines/1/first", b"1")
    place.write("timelines/1/a/b/second", b"2")
    place.delete("timelines/1", ["first"])
    assert [path.name for path in tmp_path.rglob("*") if path.is_file()] == ["second"]


def test_a_disk_that_is_unmounted_during_a_round_gets_no_file_on_its_mount_point(tmp_path):
    place = open_place(str(tmp_path))
    with pytest.raises(Unavailable, match="mount its disk"):
        place.write("timelines/1/head.json", b"")
    with pytest.raises(Unavailable, match="mount its disk"):
        place.upload("timelines/1/full/file", io.BytesIO())
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("start", [0, 1, 8, 9])
def test_a_download_begins_at_any_byte(place, start):
    place.write("file", b"123456789")
    assert b"".join(place.download("file", start)) == b"123456789"[start:]


def test_a_bucket_with_object_lock_takes_small_and_large_files(server):
    contents = os.urandom(9 * 2**20)

    def demand_checksum(request):
        checksum = base64.b64encode(hashlib.md5(request.body, usedforsecurity=False).digest())
        is_missing = (
            request.command == "PUT" and request.headers["Content-MD5"] != checksum.decode()
        )
        return is_missing and (400, "InvalidRequest")

    with troubled(server, demand_checksum) as proxy:
        place = open_place(proxy.url("locked"))
        place.create("first", b"")
        place.write("second", b"small")
        place.upload("third", io.BytesIO(contents))
        assert b"".join(place.download("third")) == contents


def test_an_upload_deletes_the_parts_that_a_killed_one_has_left_in_its_folder(server):
    client, keys = server.client(), ["killed/full/earlier", "killed/other/in progress"]
    for key in keys:
        client.create_multipart_upload(Bucket=BUCKET, Key=key)
    open_place(server.url("killed")).upload("full/later", io.BytesIO(b"contents"))
    left = client.list_multipart_uploads(Bucket=BUCKET, Prefix="killed/")["Uploads"]
    assert [upload["Key"] for upload in left] == keys[1:]


@pytest.mark.parametrize("at_first", ["expired", "missing"])
def test_new_credentials_are_read_after_a_refusal(at_first, server, tmp_path, monkeypatch):
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(path := tmp_path / "credentials"))
    profile = f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = "
    path.write_text(f"{profile}former" if at_first == "expired" else "")
    place = open_place(server.url("rotated"))
    with pytest.raises(Rejected):
        place.write("file", b"")
    path.write_text(profile + SECRET_KEY)
    place.write("file", b"")


@pytest.mark.parametrize(
    ("answer", "advice"),
    [
        ((403, "RequestTimeTooSkewed"), "set the clock"),
        ((507, "XMinioStorageFull"), "is full .*--backup-keep"),
        ((403, "QuotaExceeded"), "is full"),
        ((400, "XMinioAdminBucketQuotaExceeded"), "is full"),
    ],
)
def test_a_refusal_names_its_cause(answer, advice, server, monkeypatch):
    monkeypatch.setattr(bucket, "ATTEMPTS", 1)
    with (
        troubled(server, lambda _: answer) as proxy,
        pytest.raises(QuarkparsecError, match=advice),
    ):
        open_place(proxy.url("chain")).write("file", b"")


@pytest.mark.parametrize("knows_ranges", [True, False])
def test_a_download_that_keeps_breaking_resumes_where_it_broke(knows_ranges, server, monkeypatch):
    monkeypatch.setattr(patience, "PAUSE_S_MAX", 0)
    contents, starts = os.urandom(12 * 2**20), []
    open_place(server.url("broken")).write("file", contents)

    def break_twice(request):
        starts.append(request.headers["Range"])
        return len(starts) <= 2 and "cut"

    with troubled(server, break_twice) as proxy:
        place = open_place(proxy.url("broken"))
        if not knows_ranges:
            place._client.meta.events.register(
                "before-parameter-build.s3.GetObject",
                lambda params, **_: params.pop("Range", None),
            )
        assert b"".join(PatientPlace(place, print).download("file")) == contents
    assert [start is not None for start in starts] == [False, knows_ranges, knows_ranges]


def test_a_server_that_is_away_and_missing_credentials_are_named(server, monkeypatch):
    monkeypatch.setattr(bucket, "ATTEMPTS", 1)
    with pytest.raises(Unavailable, match="s3://backups/chain can't be reached"):
        open_place(f"s3://backups/chain?endpoint=http://127.0.0.1:{free_port()}").read("file", 9)
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    with pytest.raises(Rejected, match="no credentials"):
        open_place(server.url("chain")).read("file", 9)


def test_credentials_may_have_the_line_ends_of_windows(server, monkeypatch):
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, os.environ[name] + "\r")
    assert open_place(server.url("chain")).read("file", 9) is None


@contextmanager
def answering(answer):
    """A bucket at a server for which `answer` turns a request into a status and a body."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, body = answer(self)
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        do_PUT = do_GET  # noqa: N815 - the name is the library's

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as http:
        thread = threading.Thread(target=http.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield open_place(f"s3://backups?endpoint=http://127.0.0.1:{http.server_port}")
        finally:
            http.shutdown()
            thread.join()


@pytest.mark.usefixtures("server")
def test_an_error_does_not_repeat_what_the_server_says_of_the_credentials():
    def answer(request):
        said = request.headers["Authorization"]
        assert ACCESS_KEY in said
        return 403, f"<Error><Code>InvalidAccessKeyId</Code><Message>{said}</Message></Error>"

    with answering(answer) as place, pytest.raises(Rejected, match="403 InvalidAcc") as refusal:
        place.read("file", 9)
    assert ACCESS_KEY not in str(refusal.value)
    assert refusal.value.__suppress_context__


@pytest.mark.usefixtures("server")
def test_a_server_without_conditional_writes_gets_no_file_twice():
    written = []

    def answer(request):
        if request.command == "GET":
            prefix = parse_qs(urlsplit(request.path).query).get("prefix", [""])[0]
            keys = (key for key in written if key.startswith(prefix))
            files = "".join(f"<Contents><Key>{key}</Key><Size>0</Size></Contents>" for key in keys)
            return 200, f"<ListBucketResult>{files}</ListBucketResult>"
        if "If-None-Match" in request.headers:
            return 501, "<Error><Code>NotImplemented</Code></Error>"
        written.append(request.path.removeprefix("/backups/"))
        return 200, ""

    with answering(answer) as place:
        for path in ("claim", "claim", "folder/claim", "folder/claim"):
            place.create(path, b"")
    assert written == ["claim", "folder/claim"]


def test_only_a_bucket_needs_the_extra(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "boto3", None)
    open_place(str(tmp_path)).write("file", b"")
    with pytest.raises(InvalidInput, match=r"quarkparsec\[backup\].* -m pip install boto3 pyrage"):
        open_place("s3://backups")
