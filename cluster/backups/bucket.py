"""A backup repository in S3, through boto3, which finds the credentials where AWS's tools do.

An error names only the kind of the failure, or the server's code: its text may repeat a credential.
"""

import hashlib
import os
import re
import threading
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from http import HTTPStatus
from typing import Any, BinaryIO, Final

from cluster.backups.extra import load_library
from cluster.limits import COPIED_ROWS_BYTES
from quarkparsec.errors import Corrupt, QuarkparsecError, Rejected, Unavailable
from quarkparsec.maintenance.backups.repository import PlaceFull
from quarkparsec.maintenance.backups.settings import BucketUrl

CONNECT_TIMEOUT_S: Final = 5
READ_TIMEOUT_S: Final = 20
"""The longest pause in a server's response."""

ATTEMPTS: Final = 3
"""How often boto3 sends one request. The writer and a restore try again after that, too."""

CONNECTIONS_MAX: Final = 20
"""The most open connections: enough for all files that a restore fetches ahead."""

UPLOAD_THREADS: Final = 2
"""Each thread holds one part of a full backup in memory: 8 MB, or a ten-thousandth of the file."""

_PURPOSE: Final = "a backup in S3"
_CREDENTIALS: Final = frozenset(
    ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
)
_REFUSED: Final = (301, 400, 401, 403, 404)
_RETRYABLE: Final = ("RequestTimeout", "IncompleteBody", "NoSuchUpload")
"""Error codes that are worth a retry, although their status is in `_REFUSED`."""
_FULL: Final = re.compile(r"StorageFull|Quota|InsufficientStorage|CapExceeded", re.IGNORECASE)
"""A part of the error codes with which servers say that a bucket has no room."""


class _NoSuchFile(Corrupt):
    """The bucket lacks a file."""


class _FileExists(Unavailable):
    """A conditional write has failed, because the file exists or is being created concurrently."""


class _NothingAfterStart(Corrupt):
    """A download was to resume at the file's end."""


class _NotImplemented(Unavailable):
    """The server lacks a feature, such as conditional writes."""


class Bucket:
    """Implements `Place`. Several threads may use it at once."""

    can_be_unmounted: Final = False

    def __init__(self, url: BucketUrl) -> None:
        """Raises InvalidInput if boto3 is missing."""
        self._url: Final = url
        self._boto3: Final = load_library("boto3", _PURPOSE)
        self._errors: Final = load_library("botocore.exceptions", _PURPOSE)
        self._http_error: Final = load_library("urllib3.exceptions", _PURPOSE).HTTPError
        """botocore lets some of these through while an answer is being read."""
        self._lock: Final = threading.Lock()
        self._last_client: Any = None

    def __str__(self) -> str:
        return str(self._url)

    def read(self, path: str, bytes_max: int) -> bytes | None:
        contents = bytearray()
        with suppress(_NoSuchFile):
            for piece in self.download(path):
                contents += piece
                if len(contents) > bytes_max:
                    raise Corrupt(f"{self}/{path} has more than {bytes_max:,} bytes")
            return bytes(contents)
        return None

    def write(self, path: str, contents: bytes) -> None:
        with self._translating_errors(path):
            self._client.put_object(**self._object(path), Body=contents)

    def create(self, path: str, contents: bytes) -> None:
        try:
            with suppress(_FileExists), self._translating_errors(path):
                self._client.put_object(**self._object(path), Body=contents, IfNoneMatch="*")
        except _NotImplemented:
            # Two clusters that begin at the same moment may then share a timeline for one round.
            folder, _, name = path.rpartition("/")
            if name not in self.list(folder):
                self.write(path, contents)

    def list(self, folder: str) -> Mapping[str, int]:
        prefix, sizes = self._url.prefix + (folder and f"{folder}/"), dict[str, int]()
        with self._translating_errors(folder):
            pages = self._client.get_paginator("list_objects_v2")
            for page in pages.paginate(Bucket=self._url.bucket, Prefix=prefix, Delimiter="/"):
                sizes |= {inner["Prefix"][:-1]: 0 for inner in page.get("CommonPrefixes", ())}
                sizes |= {file["Key"]: file["Size"] for file in page.get("Contents", ())}
        return {key.removeprefix(prefix): size_bytes for key, size_bytes in sizes.items()}

    def delete(self, folder: str, names: Sequence[str]) -> None:
        # Servers disagree on the checksum that a deletion of many objects needs.
        for path in (f"{folder}/{name}" for name in names):
            with suppress(_NoSuchFile), self._translating_errors(path):
                self._client.delete_object(**self._object(path))

    def upload(self, path: str, file: BinaryIO) -> None:
        self._abort_uploads(path.rpartition("/")[0])
        transfer = load_library("boto3.s3.transfer", _PURPOSE)
        config = transfer.TransferConfig(max_concurrency=UPLOAD_THREADS)
        config.max_in_memory_upload_chunks = UPLOAD_THREADS
        with self._translating_errors(path):
            self._client.upload_fileobj(file, **self._object(path), Config=config)

    def download(self, path: str, start: int = 0) -> Iterator[bytes]:
        with suppress(_NothingAfterStart), self._translating_errors(path):
            wanted = {"Range": f"bytes={start}-"} if start else {}
            answer = self._client.get_object(**self._object(path), **wanted)
            with closing(answer["Body"]) as body:
                # A server may ignore the range.
                unwanted = 0 if "ContentRange" in answer else start
                for piece in body.iter_chunks(COPIED_ROWS_BYTES):
                    yield piece[unwanted:]
                    unwanted = max(0, unwanted - len(piece))

    def _abort_uploads(self, folder: str) -> None:
        """Delete the parts that killed uploads have left in `folder`, if the credentials allow that.

        No listing of files shows them, but they take room.
        """
        with suppress(QuarkparsecError), self._translating_errors(folder):
            client, bucket = self._client, self._url.bucket
            found = client.list_multipart_uploads(
                Bucket=bucket, Prefix=f"{self._url.prefix}{folder}/"
            )
            for upload in found.get("Uploads", ()):
                client.abort_multipart_upload(
                    Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"]
                )

    @property
    def _client(self) -> Any:
        """boto3's client. That reads the credentials only once, so a refusal makes a new one."""
        with self._lock:
            if (client := self._last_client) is None:
                client = self._last_client = self._new_client()
            return client

    def _new_client(self) -> Any:
        # A file of variables with Windows' line ends leaves a CR in each, which no header may have.
        for name in _CREDENTIALS & os.environ.keys():
            os.environ[name] = os.environ[name].strip()
        config = load_library("botocore.config", _PURPOSE).Config(
            connect_timeout=CONNECT_TIMEOUT_S,
            read_timeout=READ_TIMEOUT_S,
            retries={"mode": "standard", "total_max_attempts": ATTEMPTS},
            max_pool_connections=CONNECTIONS_MAX,
            # Not every S3 server knows AWS's own checksums. Each file is read back instead.
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        )
        client = self._boto3.Session().client(
            "s3", endpoint_url=self._url.endpoint, region_name=self._url.region, config=config
        )
        for operation in ("PutObject", "UploadPart"):
            client.meta.events.register(f"before-call.s3.{operation}", _add_content_md5)
        return client

    def _object(self, path: str) -> dict[str, str]:
        return {"Bucket": self._url.bucket, "Key": f"{self._url.prefix}{path}"}

    @contextmanager
    def _translating_errors(self, path: str) -> Iterator[None]:
        """Translate boto3's errors during a request for `path` into Corrupt, Rejected or Unavailable."""
        errors = self._errors
        try:
            yield
        except errors.ClientError as error:
            translated = self._error_for(error.response, path)
            if isinstance(translated, Rejected):
                self._last_client = None
            raise translated from None
        except errors.NoCredentialsError, errors.PartialCredentialsError:
            self._last_client = None
            raise Rejected(
                f"there are no credentials for {self}; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            ) from None
        except (
            errors.ConnectionError,
            errors.HTTPClientError,
            errors.IncompleteReadError,
            self._http_error,
        ) as error:
            raise Unavailable(f"{self} can't be reached ({type(error).__name__})") from None
        except (
            errors.BotoCoreError,
            ValueError,
        ) as error:  # the latter for a malformed AWS_ENDPOINT_URL
            self._last_client = None
            raise Unavailable(f"{self} can't be used ({type(error).__name__})") from None

    def _error_for(self, response: Mapping[str, Any], path: str) -> QuarkparsecError:
        """Return the exception for the server's error `response` to a request for `path`."""
        status = response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
        code = str(response.get("Error", {}).get("Code", ""))
        if code == "NoSuchKey":
            return _NoSuchFile(f"{self}/{path} is missing")
        if code in ("PreconditionFailed", "ConditionalRequestConflict"):
            return _FileExists(f"{self}/{path} exists")
        if status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
            return _NothingAfterStart()
        summary = f"{status} {code}" if re.fullmatch(r"[A-Za-z.]{1,64}", code) else str(status)
        if code == "RequestTimeTooSkewed":
            return Rejected(
                f"{self} answers {summary}, so this machine's clock is too far from the server's; set the clock"
            )
        if status == HTTPStatus.INSUFFICIENT_STORAGE or _FULL.search(code):
            return PlaceFull(
                f"{self} is full ({summary}); give it more room, or keep less there (timelines, --backup-keep)"
            )
        if status in _REFUSED and code not in _RETRYABLE:
            return Rejected(
                f"{self} answers {summary}; check the bucket, its region, the credentials and their rights"
            )
        kind = _NotImplemented if status == HTTPStatus.NOT_IMPLEMENTED else Unavailable
        return kind(f"{self} answers {summary}")


def _add_content_md5(params: dict[str, Any], **_: object) -> None:
    """Add `Content-MD5` to the upload `params`. A bucket with Object Lock takes no file without a checksum, and this
    is the one that all servers know."""
    body, checksum = params["body"], hashlib.md5(usedforsecurity=False)
    if isinstance(body, bytes):
        checksum.update(body)
    else:
        start = body.tell()
        for piece in iter(partial(body.read, COPIED_ROWS_BYTES), b""):
            checksum.update(piece)
        body.seek(start)
    params["headers"]["Content-MD5"] = b64encode(checksum.digest()).decode()
