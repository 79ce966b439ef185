"""new-token and withdraw-token."""

import json
import shutil
import time

import pytest
from click.testing import CliRunner

from cluster.access import users
from cluster.access.users import Users
from cluster.commands.access import new_token
from cluster.configuration.cluster_file import Authentication, load_config
from cluster.local.directory.layout import DataDirectory
from cluster.local.options.access_options import check_access
from quarkparsec.errors import InvalidInput, Unavailable
from tests.cluster.access.keys import foreign_token, private_key, public_pem
from tests.cluster.devnet import ORDINARY


def identify(directory, token):
    return Users(directory.path, Authentication()).identify(token)


def test_a_token_has_what_was_asked_for(directory, command, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 1000)
    token = command(
        "new-token", "Ann B", "--permissions", "eth:*, net:version", "--expires-in", "2d"
    )
    assert identify(directory, token).grant[1:4] == ("Ann B", {"eth:*", "net:version"}, 173_800)


@pytest.mark.parametrize(
    ("permissions", "warns"), [("eht:*", True), ("eth:*,page:*,metrics:read,evm:*,*:*", False)]
)
def test_a_mistyped_namespace_gets_a_warning(directory, permissions, warns):
    words = ["ann", "--permissions", permissions, "--data-dir", str(directory.path)]
    done = CliRunner().invoke(new_token.main, words)
    assert (done.exit_code, "there is no namespace" in done.output) == (0, warns)


@pytest.mark.parametrize(
    ("permissions", "warns"),
    [
        ("eth:blocknumber", True),
        ("eth:eth_blockNumber", True),
        ("metrics:raed", True),
        ("eth:blocknumber,eht:*", True),
        ("eth:blockNumber,metrics:read,evm:mine,page:getHistory,qp:*,*:*", False),
    ],
)
def test_a_mistyped_method_gets_a_warning(directory, permissions, warns):
    words = ["ann", "--permissions", permissions, "--data-dir", str(directory.path)]
    done = CliRunner().invoke(new_token.main, words)
    assert (done.exit_code, "no method has the permission" in done.output) == (0, warns)


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (("new-token", ""), "a user's name has"),
        (("new-token", "a\nb"), "a user's name has"),
        (("new-token", "ann", "--permissions", "eth_call"), "'eth_call' is no permission"),
        (("new-token", "ann", "--permissions", ""), "'' is no permission"),
        (("new-token", "ann", "--expires-in", "30"), "--expires-in must be a time"),
        (("new-token", "ann", "--expires-in", "0d"), "--expires-in must be a time"),
        (("withdraw-token",), "either a TOKEN or --user"),
        (("withdraw-token", "a.b.c", "--until", "2030-01-01"), "--until requires --user"),
        (("withdraw-token", "ann"), "the token is malformed; nothing was withdrawn"),
        (("withdraw-token", "--user", "a\ntoken"), "a user's name has"),
    ],
)
def test_a_mistake_is_named_and_withdraws_nothing(directory, command, words, reason):
    assert reason in command(*words, status=2)
    assert not (directory.path / "withdrawn-tokens.txt").exists()


def test_a_withdrawal_hits_only_its_tokens_even_within_one_second(directory, command, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 1000)
    tokens = [command("new-token", user) for user in ("ann", "ann", "bob")]

    def valid():
        return [identify(directory, each).grant is not None for each in tokens]

    command("withdraw-token", "-", stdin=f"\ufeff{tokens[0]}\r\n\r\n")
    assert valid() == [False, True, True]
    listed = directory.path / "withdrawn-tokens.txt"
    assert tokens[0].split(".")[2] not in listed.read_text()
    listed.write_text(listed.read_text().strip(), "utf-16")
    command("withdraw-token", "--user", "bob")
    tokens.append(command("new-token", "bob"))
    assert valid() == [False, True, False, True]
    command("withdraw-token", "--user", "bob")
    assert valid() == [False, True, False, False]


def test_a_token_opens_everything_for_30_days_by_default(directory, command):
    grant = identify(directory, command("new-token", "ann")).grant
    assert (grant.permissions, grant.expires_s - grant.issued_s) == ({"*:*"}, 30 * 86_400)


def test_deleting_a_line_undoes_a_withdrawal_and_deleting_the_key_withdraws_all(
    directory, command, monkeypatch
):
    monkeypatch.setattr(users, "RECHECK_MS", 0)
    gateway, token = Users(directory.path, Authentication()), command("new-token", "ann")
    command("withdraw-token", token)
    assert not gateway.identify(token).grant
    (directory.path / "withdrawn-tokens.txt").write_text("")
    assert gateway.identify(token).grant
    (directory.path / "token.key").unlink()
    assert gateway.identify(token).fault == "all tokens were withdrawn"
    with pytest.raises(InvalidInput, match="is missing; copy it"):
        check_access(directory.path, load_config(directory.config))
    assert gateway.identify(command("new-token", "ann").split()[-1]).grant
    assert not gateway.identify(token).grant


@pytest.mark.parametrize(
    ("issued_s", "options"),
    [(1000.2, ()), (1005.5, ()), (3600, ("--until", "1970-01-01T01:00:00"))],
)
def test_a_withdrawn_token_from_the_future_never_becomes_valid(
    directory, command, tmp_path, monkeypatch, issued_s, options
):
    issuer, passed_s = tmp_path / "issuer.pem", [1000.5]
    issuer.write_bytes(public_pem(private_key("ES256")))
    access = {"authentication.public_key": str(issuer), "authentication.algorithm": "ES256"}
    config = directory.prepare(ORDINARY._replace(rpc_port=0, admin_port=0, changes=access))
    monkeypatch.setattr(time, "time", lambda: sum(passed_s))
    monkeypatch.setattr(time, "sleep", passed_s.append)
    command("withdraw-token", "--user", "ann", *options)
    gateway = Users(directory.path, config.authentication)
    assert gateway.identify(command("new-token", "ann")).grant
    later = foreign_token("ES256", sub="ann", iat=time.time() + 1)
    assert bool(gateway.identify(later).grant) == (not options)
    passed_s.append(10_000)
    token = foreign_token("ES256", sub="ann", iat=issued_s)
    assert gateway.identify(token).fault == "the token was withdrawn"


def test_a_host_gets_users_from_a_copied_key_and_has_its_own_withdrawals(
    directory, command, tmp_path
):
    other = DataDirectory(tmp_path / "other")
    other.prepare(ORDINARY._replace(rpc_port=0, admin_port=0))
    token = command("new-token", "ann")
    shutil.copy(directory.path / "token.key", other.path)
    other.config.write_text(
        json.dumps(json.loads(other.config.read_text()) | {"authentication": {}})
    )
    command("withdraw-token", token)
    assert Users(other.path, load_config(other.config).authentication).identify(token).grant


def test_a_load_test_makes_its_own_token_from_the_data_directory(directory, command, monkeypatch):
    def show_url(plan, *_):
        raise Unavailable(plan.url)

    monkeypatch.setattr("cluster.commands.loadtest.command.run", show_url)
    assert identify(directory, command("loadtest", status=2).split("/")[-2]).grant


def test_a_barred_user_stays_out_whatever_a_token_is_dated(directory, command, monkeypatch):
    def token_at(now_s, user="ann"):
        monkeypatch.setattr(time, "time", lambda: now_s)
        return command("new-token", user)

    ahead, other = token_at(1_600), token_at(1_000, "bob")
    command("withdraw-token", "--user", "ann", "--bar")
    assert "before --unbar" in command("withdraw-token", "--user", "ann")
    monkeypatch.setattr(time, "time", lambda: 2_000)
    assert identify(directory, ahead).fault == "the token's user is barred"
    assert identify(directory, other).grant
    assert "ann is barred" in command("new-token", "ann", status=2)
    assert "no longer barred" in command("withdraw-token", "--user", "ann", "--unbar")
    assert identify(directory, ahead).fault == "the token was withdrawn"
    assert identify(directory, token_at(2_000)).grant


def test_unbarring_a_user_who_is_not_barred_withdraws_nothing(directory, command):
    token = command("new-token", "ann")
    assert "ann isn't barred" in command("withdraw-token", "--user", "ann", "--unbar", status=2)
    assert identify(directory, token).grant
