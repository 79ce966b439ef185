"""Parses and validates the settings of a continuous backup: its location, recipients and periods.

No error repeats a value that may hold a credential.
"""

import re
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple
from urllib.parse import parse_qsl, urlsplit

from quarkparsec.errors import InvalidInput
from quarkparsec.root.retention import UNITS_S

KEPT_FULL_BACKUPS_MAX: Final = 1_000
"""The most full backups that may be kept. All their manifests are read whenever one may expire."""

_BUCKET: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{1,254}")
_REGION: Final = re.compile(r"[A-Za-z0-9-]{1,63}")
_SCHEME: Final = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:/")
_PERIOD: Final = re.compile(r"([0-9]{1,9})([smhdwy])")

_KEY: Final = re.compile(
    r"(?:ssh|ecdsa|sk)-[a-z0-9@.-]{1,60}[ \t]+AAAA[A-Za-z0-9+/=]*|age1[a-z0-9]{20,}|AGE-SECRET-KEY-"
)
"""The beginning of a key, up to an SSH key's comment. It also matches keys that can't be recipients."""

_COMMENTED_KEY: Final = re.compile(r"\sAAAA\S*\s+\S")
_LIKE_A_KEY: Final = re.compile(r"[A-Za-z0-9+/]{30}|age1|ssh-|\.pub\b")

_CREDENTIALS: Final = (
    "credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS's other sources"
)


class BucketUrl(NamedTuple):
    """The location of a repository on an S3 server."""

    bucket: str
    prefix: str
    """The prefix of the repository's object names: empty, or a path that ends with a slash."""
    endpoint: str | None
    region: str | None

    def __str__(self) -> str:
        return f"s3://{self.bucket}/{self.prefix}".removesuffix("/")


def check_backup(place: str, recipients: Sequence[str], keep: int, periods: Sequence[str]) -> None:
    """Raise InvalidInput unless the arguments are valid settings for a continuous backup."""
    if not place or "\0" in place:
        raise InvalidInput("a continuous backup needs a place: name it with --backup-to")
    parse_bucket_url(place)
    for text in recipients:
        keys = split_keys(text)
        if not keys or not all(key.startswith(("age1", "ssh-")) for key in keys):
            raise InvalidInput(
                "a backup's recipient is a public key, which begins with age1 or ssh-; "
                "`age-keygen -y FILE` prints that of a key file"
            )
    if not 1 <= keep <= KEPT_FULL_BACKUPS_MAX:
        raise InvalidInput(f"a backup keeps between 1 and {KEPT_FULL_BACKUPS_MAX:,} full backups")
    for period in periods:
        parse_period_s(period)


def split_keys(text: str) -> list[str]:
    """Split `text` into its public keys, whatever stands between them. Lines that begin with # are ignored.

    A parser of SSH keys takes all that follows a key for its comment, so no piece may hold a second key. A piece that
    isn't a key stays, to be refused.
    """
    pieces: list[str] = []
    for line in text.removeprefix("\ufeff").splitlines():
        if not line.lstrip().startswith("#"):
            starts = [found.start() for found in _KEY.finditer(line)]
            for start, end in pairwise([0, *starts, len(line)]):
                pieces += map(str.strip, _split_at_commas(line[start:end]))
    return [piece for piece in pieces if piece]


def _split_at_commas(text: str) -> list[str]:
    """Split `text` at its commas, except within an SSH key's comment. What may be a mistyped key ends that."""
    parts: list[str] = []
    for part in text.split(","):
        if (
            parts
            and part.strip()
            and _COMMENTED_KEY.search(parts[-1])
            and not _LIKE_A_KEY.search(part)
        ):
            parts[-1] += f",{part}"
        else:
            parts.append(part)
    return parts


def parse_bucket_url(place: str) -> BucketUrl | None:
    """Parse `s3://bucket/prefix?endpoint=URL&region=NAME`; None if `place` is a folder. Raises InvalidInput."""
    if not _SCHEME.match(place):
        return None
    if not place.startswith("s3://"):
        raise InvalidInput("a backup's place is the path of a folder, or s3://BUCKET/PREFIX")
    if "@" in place:
        raise InvalidInput(f"the URL of a bucket can't have a user or a password; {_CREDENTIALS}")
    path, _, query = place.removeprefix("s3://").partition("?")
    bucket, *folders = path.split("/")
    if not _BUCKET.fullmatch(bucket) or {".", ".."} & set(folders):
        raise InvalidInput("the URL of a bucket is s3://BUCKET or s3://BUCKET/PREFIX")
    options = dict(parse_qsl(query, keep_blank_values=True))
    endpoint, region = options.pop("endpoint", None), options.pop("region", None)
    if options:
        raise InvalidInput(f"the URL of a bucket takes only endpoint and region; {_CREDENTIALS}")
    if endpoint is not None:
        _check_endpoint(endpoint)
    if region is not None and not _REGION.fullmatch(region):
        raise InvalidInput("the region of a bucket is a name such as eu-central-1")
    return BucketUrl(bucket, "".join(f"{name}/" for name in folders if name), endpoint, region)


def _check_endpoint(endpoint: str) -> None:
    try:
        url = urlsplit(endpoint)
        is_valid = url.scheme in ("http", "https") and url.hostname and url.port != 0
    except ValueError:
        is_valid = False
    if not is_valid or "@" in endpoint or "?" in endpoint:
        raise InvalidInput("the endpoint of a bucket is a URL such as https://s3.example:9000")


def parse_period_s(text: str) -> int:
    """Parse a period such as `12h` into seconds. Raises InvalidInput."""
    found = _PERIOD.fullmatch(text)
    if found is None or not int(found[1]):
        raise InvalidInput(f"{text[:40]!r} isn't a period such as 90m, 12h, 1d or 2w")
    return int(found[1]) * UNITS_S[found[2]]
