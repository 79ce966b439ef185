"""Which HTTP requests are accepted."""

import pytest

from quarkparsec.jsonrpc.limits import RPC_BODY_BYTES_MAX
from quarkparsec.jsonrpc.policy import (
    ANY,
    LOCALHOST,
    AccessPolicy,
    RequestHead,
    cors_headers,
    is_host_allowed,
    is_origin_allowed,
    preflight_headers,
    refuse,
    refuse_socket,
)

POLICY = AccessPolicy()
HEAD = RequestHead("POST", "127.0.0.1:8545", "application/json", None, 100)
PAGE = "https://wallet.example"


@pytest.mark.parametrize(
    ("host", "allowed"),
    [
        (None, True),
        ("", True),
        ("localhost", True),
        ("LocalHost:8545", True),
        ("127.0.0.1", True),
        ("127.0.0.1:8545", True),
        ("10.1.2.3:80", True),
        ("[::1]:8545", True),
        ("[::1]", True),
        ("::1", True),
        ("evil.example", False),
        ("evil.example:8545", False),
        ("localhost.evil.example", False),
        ("127.0.0.1.evil.example", False),
        ("localhost:8545@evil.example", False),
        ("[evil.example]:80", False),
        ("127.0.0.1 evil.example", False),
    ],
)
def test_a_host_is_an_address_or_a_listed_name(host: str | None, allowed: bool) -> None:
    assert is_host_allowed(host, POLICY.hosts) is allowed


def test_names_can_be_listed_one_by_one_or_all_at_once() -> None:
    assert is_host_allowed("node.example:80", frozenset({"node.example"}))
    assert is_host_allowed("anything.example", frozenset({ANY}))


def test_a_request_with_a_foreign_host_is_refused_before_anything_else() -> None:
    refusal = refuse(HEAD._replace(method="GET", host="evil.example"), POLICY)
    assert refusal is not None
    assert refusal.status == 403


@pytest.mark.parametrize(
    ("content_type", "status"),
    [
        ("application/json", None),
        ("application/json; charset=utf-8", None),
        ("Application/JSON", None),
        ("application/json-rpc", None),
        ("application/jsonrequest", None),
        ("text/plain", 415),
        ("text/plain; application/json", 415),
        ("application/x-www-form-urlencoded", 415),
        ("multipart/form-data; boundary=x", 415),
        ("", 415),
        (None, 415),
    ],
)
def test_only_json_is_read(content_type: str | None, status: int | None) -> None:
    refusal = refuse(HEAD._replace(content_type=content_type), POLICY)
    assert (refusal and refusal.status) == status


@pytest.mark.parametrize(
    ("change", "status"),
    [
        ({"method": "GET"}, None),
        ({"method": "PUT"}, 405),
        ({"method": "OPTIONS", "content_type": None}, None),
        ({"content_encoding": "gzip"}, 415),
        ({"content_encoding": "identity"}, None),
        ({"content_length": RPC_BODY_BYTES_MAX}, None),
        ({"content_length": RPC_BODY_BYTES_MAX + 1}, 413),
        ({"content_length": None}, None),
    ],
)
def test_a_head_is_judged_by_its_method_encoding_and_length(
    change: dict[str, object], status: int | None
) -> None:
    refusal = refuse(HEAD._replace(**change), POLICY)  # type: ignore[arg-type]
    assert (refusal and refusal.status) == status


def test_no_page_may_read_unless_it_is_listed() -> None:
    assert cors_headers(PAGE, POLICY) == {}
    assert preflight_headers(PAGE, POLICY) == {}
    assert cors_headers("null", POLICY) == {}


def test_a_listed_page_may_ask_and_read_but_never_with_credentials() -> None:
    policy = AccessPolicy(origins=frozenset({PAGE}))
    headers = preflight_headers(PAGE, policy)
    assert headers["Access-Control-Allow-Origin"] == PAGE
    assert headers["Access-Control-Allow-Methods"] == "POST"
    assert headers["Access-Control-Allow-Headers"] == "Content-Type"
    assert "Access-Control-Allow-Credentials" not in headers
    assert cors_headers("https://evil.example", policy) == {}
    assert cors_headers(None, policy) == {}


@pytest.mark.parametrize(
    ("origin", "is_local"),
    [
        ("http://localhost:3000", True),
        ("https://LocalHost", True),
        ("http://127.0.0.1:5173", True),
        ("http://127.9.9.9", True),
        ("http://[::1]:3000", True),
        ("http://app.localhost:3000", True),
        ("http://localhost.evil.example", False),
        ("http://evil-localhost", False),
        ("http://localhost@evil.example", False),
        ("http://localhost:3000.evil.example", False),
        ("http://10.0.0.1:3000", False),
        ("file://localhost", False),
        ("null", False),
        ("", False),
    ],
)
def test_localhost_stands_for_the_pages_of_this_machine(origin: str, is_local: bool) -> None:
    assert is_origin_allowed(origin, frozenset({LOCALHOST})) is is_local
    assert not is_origin_allowed(origin, frozenset())


def test_a_refused_host_is_told_how_it_can_be_allowed_unless_it_is_no_name() -> None:
    refusal = refuse(HEAD._replace(host="Node:8545"), POLICY)
    assert refusal is not None
    assert "--http.vhosts node, " in refusal.reason
    refusal = refuse(HEAD._replace(host="<script>"), POLICY)
    assert refusal is not None
    assert refusal.reason == "invalid host specified"


def test_every_page_may_read_if_the_operator_says_so() -> None:
    assert (
        cors_headers(PAGE, AccessPolicy(origins=frozenset({ANY})))["Access-Control-Allow-Origin"]
        == PAGE
    )


@pytest.mark.parametrize(
    ("host", "origin", "status"),
    [
        ("localhost:8545", None, None),
        ("localhost:8545", PAGE, None),
        ("localhost:8545", "https://evil.example", 403),
        ("10.0.0.1:8545", "http://10.0.0.1:8545", None),
        ("10.0.0.1:8545", "http://10.0.0.1:3000", 403),
        ("evil.example", "http://evil.example", 403),
        ("localhost:8545", "null", 403),
        ("localhost:8545", "", 403),
        ("evil.example", None, 403),
    ],
)
def test_a_websocket_is_only_for_listed_pages_and_for_programs(
    host: str, origin: str | None, status: int | None
) -> None:
    refusal = refuse_socket(host, origin, AccessPolicy(origins=frozenset({PAGE})))
    assert (None if refusal is None else refusal.status) == status
