"""A real S3 server on loopback: SeaweedFS, with one user. A proxy before it makes troubles."""

import http.client
import json
import os
import shutil
import subprocess
import threading
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from tests.cluster.free_port import free_port
from tests.needs import SEAWEEDFS
from tests.patience import wait_for

ACCESS_KEY, SECRET_KEY = "ACCESSKEYOFTHETESTS", "the-secret-key-of-the-tests"
BUCKET = "backups"


class S3Server(NamedTuple):
    endpoint: str
    pid: int

    def url(self, prefix, bucket=BUCKET):
        """The place of a repository."""
        return f"s3://{bucket}/{prefix}?endpoint={self.endpoint}"

    def client(self):
        config = Config(
            retries={"total_max_attempts": 1}, request_checksum_calculation="when_required"
        )
        return boto3.Session().client("s3", endpoint_url=self.endpoint, config=config)


@contextmanager
def s3_server(folder):
    """A server with an empty bucket. Meanwhile, the environment has its credentials, and nothing else of AWS."""
    if shutil.which("weed") is None:
        SEAWEEDFS.skip()
    user = {
        "name": "tests",
        "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
        "actions": ["Admin", "Read", "Write", "List"],
    }
    (folder / "users.json").write_text(json.dumps({"identities": [user]}))
    ports = {
        f"{part}.port{kind}": free_port()
        for part in ("master", "volume", "filer", "s3")
        for kind in ("", ".grpc")
    }
    command = [
        "weed",
        "server",
        "-s3",
        "-s3.config=users.json",
        "-dir=.",
        "-master.telemetry=false",
    ]
    command += [
        "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1",
        "-s3.ip.bind=127.0.0.1",
        "-s3.port.iceberg=0",
    ]
    command += [
        "-filer.localSocket=filer.sock",
        "-s3.localSocket=s3.sock",
        "-master.peers=none",
    ]
    command += ["-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=10MiB"]
    command += [f"-{flag}={port}" for flag, port in ports.items()]
    with pytest.MonkeyPatch.context() as patch, (folder / "weed.log").open("wb") as log:
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            patch.delenv(name)
        process = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
        try:
            patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
            patch.setenv("AWS_CONFIG_FILE", os.devnull)
            patch.setenv("AWS_SHARED_CREDENTIALS_FILE", os.devnull)
            patch.setenv("AWS_ACCESS_KEY_ID", ACCESS_KEY)
            patch.setenv("AWS_SECRET_ACCESS_KEY", SECRET_KEY)
            server = S3Server(f"http://127.0.0.1:{ports['s3.port']}", process.pid)
            client = server.client()
            wait_for(lambda: _takes_files(client, process), "SeaweedFS doesn't start", 0.2)
            yield server
        finally:
            process.kill()
            process.wait()


def _takes_files(client, process):
    assert process.poll() is None, "SeaweedFS has exited; see weed.log"
    with suppress(BotoCoreError, ClientError):
        client.create_bucket(Bucket=BUCKET)
    with suppress(BotoCoreError, ClientError):
        return client.put_object(Bucket=BUCKET, Key="probe", Body=bytes(2**16))
    return False


@contextmanager
def troubled(server, rule):
    """`server` behind a proxy. For each request, which has a `body`, `rule` returns a false value to pass it on,
    "cut" to break its answer in the middle, or the status and the code of an error."""

    class Relay(BaseHTTPRequestHandler):
        protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

        def relay(self):
            self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if isinstance(verdict := rule(self), tuple):
                status, headers = verdict[0], []
                body = f"<Error><Code>{verdict[1]}</Code></Error>".encode()
            else:
                address = server.endpoint.removeprefix("http://")
                with closing(http.client.HTTPConnection(address)) as connection:
                    connection.request(self.command, self.path, self.body, dict(self.headers))
                    answer = connection.getresponse()
                    status, headers, body = answer.status, answer.getheaders(), answer.read()
            self.send_response_only(status)
            for name, value in headers:
                if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.close_connection = verdict == "cut"
            self.wfile.write(body[: len(body) // 2] if verdict == "cut" else body)

        do_GET = do_PUT = do_POST = do_DELETE = relay  # noqa: N815 - the names are the library's

    with ThreadingHTTPServer(("127.0.0.1", 0), Relay) as proxy:
        proxy.handle_error = lambda *_: None  # clients are killed in the middle of requests
        thread = threading.Thread(target=proxy.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server._replace(endpoint=f"http://127.0.0.1:{proxy.server_port}")
        finally:
            proxy.shutdown()
            thread.join()
