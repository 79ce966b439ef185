"""A folder and a bucket do the same for a repository."""

import io
import os
import sys
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import psutil
import pytest

from cluster.backups import bucket
from cluster.backups.place import open_place
from cluster.disk import workspace
from quarkparsec.errors import Corrupt, DiskFull, InvalidInput, Rejected, Unavailable
from tests.cluster.backups.s3_server import ACCESS_KEY, s3_server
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
    with pytest.raises(Unavailable, match="full"):
        place.write("file", b"contents")
    assert not list(tmp_path.iterdir())


def test_a_folder_beside_the_data_directory_leaves_room_for_the_chain(tmp_path, monkeypatch):
    monkeypatch.setattr(workspace, "BACKUP_RESERVE_BYTES", 2**62)
    with pytest.raises(DiskFull):
        open_place(str(tmp_path), data_dir=tmp_path).write("file", b"")
    assert not list(tmp_path.iterdir())
    open_place(str(tmp_path), data_dir=Path("/dev")).write("file", b"on another disk")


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
