"""A real S3 server on loopback: SeaweedFS, with one user."""

import json
import os
import shutil
import subprocess
from contextlib import contextmanager, suppress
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
