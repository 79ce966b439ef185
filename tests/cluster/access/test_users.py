"""A gateway verifies a token once, and follows its files while it runs."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.access import tokens, users
from cluster.access.users import Users
from cluster.configuration.cluster_file import Authentication
from cluster.gateway.port.http_server import until_invalid
from tests.cluster.access.keys import foreign_token, private_key, public_pem

SETTINGS = Authentication(public_key="public.pem", algorithm="ES256")


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(users, "RECHECK_MS", 0)
    tokens.create_key(tmp_path / "token.key")
    (tmp_path / "public.pem").write_bytes(public_pem(private_key("ES256")))
    return tmp_path


def test_a_signature_is_verified_once_but_the_expiry_each_time(folder, monkeypatch):
    verified, verify, token = [], tokens.verify, foreign_token("ES256", exp=1000)
    monkeypatch.setattr(tokens, "verify", lambda *given: verified.append(1) or verify(*given))
    gateway, faults = Users(folder, SETTINGS), []
    for now_s in (998, 999, 1000):
        monkeypatch.setattr(users.time, "time", lambda now_s=now_s: now_s)
        faults.append(gateway.identify(token).fault)
    assert (faults, verified) == (["", "", "the token has expired"], [1])


def test_a_new_key_ends_the_tokens_of_the_old_one(folder):
    gateway, token = Users(folder, SETTINGS), tokens.make_token(folder, SETTINGS, "ann", [], 600)
    assert gateway.identify(token).client_name == "user ann"
    (folder / "token.key").unlink()
    tokens.create_key(folder / "token.key")
    assert gateway.identify(token).fault == "the token's signature is wrong"


def test_a_mistake_in_the_list_brings_no_token_back(folder, caplog):
    gateway, token = Users(folder, SETTINGS), foreign_token("ES256", sub="ann")
    assert gateway.identify(token).grant
    for text in ("until 5 user ann\n", "oops\n", None):
        if text:
            (folder / SETTINGS.withdrawn).write_text(text)
        assert gateway.identify(token).fault == "the token was withdrawn"
    (warning,) = caplog.messages
    assert "withdrawn-tokens.txt: line 1" in warning


@pytest.mark.parametrize("is_other_damaged", [False, True])
def test_deleting_the_clusters_key_withdraws_only_its_own_tokens(folder, is_other_damaged):
    gateway, token = Users(folder, SETTINGS), tokens.make_token(folder, SETTINGS, "ann", [], 600)
    assert gateway.identify(token).grant
    (folder / "token.key").unlink()
    restarted = Users(folder, SETTINGS)
    if is_other_damaged:
        (folder / "public.pem").write_text("oops")
    for each in (gateway, restarted):
        assert not each.identify(token).grant
        assert each.identify(foreign_token("ES256")).grant


def test_another_issuers_token_needs_permissions_and_its_time_but_no_audience(folder):
    identify = Users(folder, SETTINGS).identify
    assert not identify(foreign_token("ES256", iss="x", aud="y")).refusal("eth_call")
    assert identify(foreign_token("ES256", permissions=None)).refusal("eth_call")
    assert identify(foreign_token("ES256", nbf=2**40)).fault == "the token isn't valid yet"


@pytest.mark.parametrize("reason", ["the token was withdrawn", "the token has expired"])
@pytest.mark.parametrize("socket_looks_s", [0, 0.25, 0.499, 0.75, 0.999])
def test_a_token_and_its_socket_end_within_a_second(tmp_path, monkeypatch, reason, socket_looks_s):
    """The token ends at second 1000, just after a request has made the gateway read its files."""
    clock = SimpleNamespace(now_s=999.9999, time=lambda: clock.now_s)

    async def sleep(delay_s):
        clock.now_s += delay_s

    monkeypatch.setattr(users, "time", clock)
    monkeypatch.setattr(asyncio, "sleep", sleep)
    (tmp_path / "public.pem").write_bytes(public_pem(private_key("ES256")))
    gateway = Users(tmp_path, SETTINGS)
    token = foreign_token("ES256", sub="ann", exp=1000 if "expired" in reason else 1100)
    assert gateway.identify(token).grant
    if "withdrawn" in reason:
        (tmp_path / SETTINGS.withdrawn).write_text("until 1000 user ann")
    clock.now_s += socket_looks_s
    assert asyncio.run(until_invalid(gateway, SimpleNamespace(token=token))) == reason
    assert gateway.identify(token).fault == reason
    assert clock.now_s <= 1001
