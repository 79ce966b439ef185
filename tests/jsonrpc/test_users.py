"""Permissions are Besu's, and a token is valid only in its time and until it is withdrawn."""

import re

import pytest

from cluster import ROOT
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.protocol import encode_batch, encode_error, encode_result
from quarkparsec.jsonrpc.users import (
    Grant,
    Withdrawals,
    bearer_token,
    is_unauthorized,
    parse_withdrawals,
    split_path,
    token_withdrawal,
    unauthorized,
    user_withdrawal,
)

ID = "ab" * 16
GRANT = Grant(ID, "Ann B", frozenset(), expires_s=200, begins_s=100, issued_s=90)


@pytest.mark.parametrize(
    ("permission", "permitted"),
    [
        ("*:*", {"eth_call", "eth_chainId", "net_version"}),
        ("eth:*", {"eth_call", "eth_chainId"}),
        ("eth:call", {"eth_call"}),
        ("*:call", set()),
        ("eth:c*", set()),
        ("eth_call", set()),
    ],
)
def test_a_permission_opens_everything_a_namespace_or_a_method(permission, permitted):
    grant = GRANT._replace(permissions=frozenset({permission}))
    assert set(filter(grant.permits, ["eth_call", "eth_chainId", "net_version"])) == permitted


def test_a_token_is_valid_from_its_beginning_until_just_before_its_expiry():
    faults = [GRANT.why_invalid(now_s, Withdrawals()) for now_s in (99.9, 100, 199.9, 200)]
    assert faults == ["the token isn't valid yet", None, None, "the token has expired"]


@pytest.mark.parametrize(
    ("lines", "is_withdrawn"),
    [
        ([token_withdrawal(ID)], True),
        ([token_withdrawal("cd" * 16)], False),
        ([user_withdrawal("Ann B", 90), user_withdrawal("Ann B", 5)], True),
        ([user_withdrawal("Ann B", 89)], False),
        ([user_withdrawal("Ann", 90)], False),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_list_withdraws_single_tokens_and_a_users_earlier_ones(lines, is_withdrawn, encoding):
    withdrawn = parse_withdrawals("\r\n".join(["# a note", *lines, "", " "]).encode(encoding))
    assert GRANT.why_invalid(150, withdrawn) == (
        "the token was withdrawn" if is_withdrawn else None
    )


@pytest.mark.parametrize(
    ("issued_s", "users", "is_refused"),
    [
        (155, {}, False),
        (156, {}, True),
        (750, {"Ann B": 150}, True),
        (140_000, {"Ann B": 150}, True),
        (161, {"Ann B": 160}, False),
    ],
)
def test_a_token_from_the_future_is_refused_unless_it_just_follows_a_withdrawal(
    issued_s, users, is_refused
):
    fault = GRANT._replace(issued_s=issued_s).why_invalid(150, Withdrawals(users=users))
    assert fault == ("the token's time of issue (iat) is in the future" if is_refused else None)


def test_a_wrong_line_is_named_but_not_repeated():
    with pytest.raises(InvalidInput, match="line 2 is neither") as refusal:
        parse_withdrawals(b"\neyJhbGci.eyJzdWIi.c2ln\n")
    assert "eyJ" not in str(refusal.value)


def test_a_token_is_found_in_a_path_and_in_a_header():
    paths = ["/token/a.b", "/token/a.b/key/00000001", "/health"]
    assert [*map(split_path, paths)] == [("a.b", "/"), ("a.b", "/key/00000001"), (None, "/health")]
    headers = ["Bearer a.b", "bearer  a.b", "Basic a.b", None]
    assert [*map(bearer_token, headers)] == ["a.b", "a.b", None, None]


def test_only_the_error_alone_counts_as_unauthorized():
    refused = encode_error("x" * 1000, unauthorized("why"))
    assert is_unauthorized(refused)
    assert not is_unauthorized(encode_batch([refused]))
    assert not is_unauthorized(encode_result(1, refused.decode()))


@pytest.mark.parametrize(
    ("client", "files"),
    [
        ("a follower", "network/*.py"),
        ("a follower", "local/joining/*.py"),
        ("a follower", "commands/verifying/*.py"),
        ("the live page", "gateway/page/static/**/*.js"),
    ],
)
def test_the_permissions_in_the_manual_open_all_that_a_client_calls(client, files):
    row = re.search(rf"^\| {client}.*", (ROOT / "docs/how-to/users.md").read_text(), re.MULTILINE)[
        0
    ]
    grant = GRANT._replace(permissions=frozenset(re.findall(r"\w+:\*", row)))
    source = "".join(path.read_text() for path in (ROOT / "cluster").glob(files))
    called = re.findall(r'"((?:eth|qp|debug|net|web3|ots|page|trace|txpool|erigon)_\w+)"', source)
    assert called
    assert [each for each in called if not grant.permits(each)] == []


def test_a_followers_permissions_open_no_traces_and_a_wallets_no_raw_blocks():
    assert not GRANT._replace(permissions={"eth:*", "qp:*"}).permits("debug_traceTransaction")
    assert not GRANT._replace(permissions={"eth:*", "net:*"}).permits("debug_getRawBlock")
