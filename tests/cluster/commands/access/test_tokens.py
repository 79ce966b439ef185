"""new-token and withdraw-token."""

import time

import pytest

from cluster.access.users import Users
from cluster.configuration.cluster_file import Authentication


def identify(directory, token):
    return Users(directory.path, Authentication()).identify(token)


def test_a_token_has_what_was_asked_for(directory, command, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 1000)
    token = command(
        "new-token", "Ann B", "--permissions", "eth:*, net:version", "--expires-in", "2d"
    )
    assert identify(directory, token).grant[1:4] == ("Ann B", {"eth:*", "net:version"}, 173_800)


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (("new-token", ""), "a user's name has"),
        (("new-token", "a\nb"), "a user's name has"),
        (("new-token", "ann", "--permissions", "eth_call"), "'eth_call' is no permission"),
        (("new-token", "ann", "--permissions", ""), "'' is no permission"),
        (("new-token", "ann", "--expires-in", "30"), "--expires-in must be a time"),
        (("new-token", "ann", "--expires-in", "0d"), "--expires-in must be a time"),
        (("withdraw-token",), "either a TOKEN or a --user"),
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
