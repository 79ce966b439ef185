"""A gateway verifies a token once, and follows its files while it runs."""

import pytest

from cluster.access import tokens, users
from cluster.access.users import Users
from cluster.configuration.cluster_file import Authentication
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
