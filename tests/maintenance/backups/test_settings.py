"""Places and periods as operators write them."""

from itertools import permutations

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.maintenance.backups.settings import (
    check_backup,
    parse_bucket_url,
    parse_period_s,
    split_keys,
)


@pytest.mark.parametrize(
    ("place", "parts"),
    [
        ("/mnt/backups", None),
        ("backups/s3:", None),
        ("s3://bucket", ("bucket", "", None, None)),
        ("s3://bucket//a/b/", ("bucket", "a/b/", None, None)),
        (
            "s3://bucket/a?endpoint=http://127.0.0.1:9000&region=eu-1",
            ("bucket", "a/", "http://127.0.0.1:9000", "eu-1"),
        ),
    ],
)
def test_a_place_is_a_path_or_a_bucket(place, parts):
    assert parse_bucket_url(place) == parts


@pytest.mark.parametrize(
    ("place", "reason"),
    [
        ("gs://bucket/hunter2", "s3://BUCKET"),
        ("s3:/bucket/hunter2", "s3://BUCKET"),
        ("s3://", "s3://BUCKET"),
        ("s3://bucket/../hunter2", "s3://BUCKET"),
        ("s3://user:hunter2@bucket", "AWS_ACCESS_KEY_ID"),
        ("s3://user:hunter2/more@bucket", "AWS_ACCESS_KEY_ID"),
        ("s3://bucket?secret=hunter2", "AWS_ACCESS_KEY_ID"),
        ("s3://bucket?endpoint=hunter2:9000", "such as https"),
        ("s3://bucket?endpoint=http://host:hunter2", "such as https"),
        ("s3://bucket?endpoint=http://user:hunter2%40host", "such as https"),
        ("s3://bucket?region=hunter2/", "region"),
    ],
)
def test_a_malformed_place_is_refused_without_being_repeated(place, reason):
    with pytest.raises(InvalidInput, match=reason) as refusal:
        parse_bucket_url(place)
    assert "hunter2" not in str(refusal.value)


def test_a_private_key_is_no_recipient_and_is_not_repeated():
    with pytest.raises(InvalidInput, match="age-keygen -y") as refusal:
        check_backup("/mnt", ["AGE-SECRET-KEY-1HUNTER2"], 1, [])
    assert "HUNTER2" not in str(refusal.value)


@pytest.mark.parametrize("text", ["", "0s", "12", "1.5h", "-1d", "1 d", "１d"])
def test_a_period_has_a_unit(text):
    assert parse_period_s("90m") == 5_400
    with pytest.raises(InvalidInput, match="isn't a period"):
        parse_period_s(text)


ALICE, BOB = f"ssh-ed25519 AAAAC3{'a' * 61}/", f"ssh-rsa AAAAB3{'b/+' * 120}=="
CAROL = f"age1{'c' * 58}"


@pytest.mark.parametrize("between", [",", ", ", "\n", "\r\n", "\n\n# a comment\n", " ", "\t"])
@pytest.mark.parametrize("comment", ["", " alice@office", " Alice, of the team ops"])
def test_every_key_of_a_list_counts_whatever_stands_between_them(between, comment):
    for keys in permutations([ALICE + comment, BOB + comment, CAROL]):
        assert split_keys(f"\ufeff{between.join(keys)}{between}") == list(keys)


@pytest.mark.parametrize("between", [";", "\\n", ":"])
def test_no_key_hides_in_the_comment_of_another(between):
    assert split_keys(f"{ALICE} alice{between}{BOB} bob{between}{CAROL}")[1:] == [
        f"{BOB} bob{between}",
        CAROL,
    ]


@pytest.mark.parametrize(
    "text",
    [
        f"{ALICE} ecdsa-sha2-nistp256 AAAAE2Vj",
        f"{ALICE} AGE-SECRET-KEY-1X",
        f"{ALICE}\nbob",
        "",
        f"{ALICE} alice,{CAROL[1:]}",
        f"{ALICE} alice,bob.pub",
        f"{ALICE},bob",
        "# none",
    ],
)
def test_a_list_with_anything_but_usable_keys_is_refused(text):
    with pytest.raises(InvalidInput, match="is a public key"):
        check_backup("/mnt", [text], 1, [])
