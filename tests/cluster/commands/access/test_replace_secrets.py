"""replace-secrets takes a host through its steps in their order, and the admin port follows."""

import asyncio
import contextlib
import re
import time

import pytest
from aiohttp.test_utils import make_mocked_request
from msgspec.structs import replace

from cluster.bus.connection import listen
from cluster.bus.identity import load_identity
from cluster.commands.access import replace_secrets
from cluster.configuration.cluster_file import load_config, load_secrets, save_config
from cluster.gateway.port.admin import TokenGuard, load_token_secret
from quarkparsec.crypto.json_web_token import make_token
from quarkparsec.wire.session import Role
from tests.cluster.access.keys import as_windows_saves
from tests.cluster.bus.peers import Recorder


@pytest.fixture
def new(tmp_path, command):
    command("replace-secrets", "new", tmp_path / "new")
    as_windows_saves(tmp_path / "new")
    return tmp_path / "new"


def files(directory):
    return directory.secret.read_bytes(), directory.token.read_bytes()


def test_each_step_can_be_repeated_and_the_admin_port_follows(directory, command, new):
    guard, old = TokenGuard(directory.token), load_token_secret(directory.token)
    (of_bus,) = load_secrets(directory.secret)

    def refusal(secret, age_s=0):
        header = {"Authorization": f"Bearer {make_token(secret, int(time.time()) - age_s)}"}
        return guard(make_mocked_request("POST", "/", header))

    for step, is_old in [("add", [True, False]), ("promote", [False, True]), ("remove", [False])]:
        for _ in range(2):
            command("replace-secrets", step, new)
            assert [each == of_bus for each in load_secrets(directory.secret)] == is_old
            used = load_token_secret(directory.token)
            assert (used == old, refusal(used)) == (is_old[0], None)
            assert refusal(old) == (None if any(is_old) else "the token's signature is wrong")
            assert refusal(old if any(is_old) else used, 999) == "the token is stale"


def test_a_mistake_changes_nothing(directory, command, new, tmp_path):
    before = files(directory)
    assert "add comes first" in command("replace-secrets", "promote", new, status=1)
    assert "promote comes first" in command("replace-secrets", "remove", new, status=1)
    assert "needs the FILE" in command("replace-secrets", "add", status=2)
    assert "already exists" in command("replace-secrets", "new", new, status=2)
    assert "is damaged" in command("replace-secrets", "add", directory.secret, status=2)
    (tmp_path / "no text").write_bytes(b"\0a\xdc\0")
    assert "is damaged" in command("replace-secrets", "add", tmp_path / "no text", status=2)
    assert "no such file" in command("replace-secrets", "add", tmp_path / "none", status=2)
    new.chmod(0o644)
    assert "readable by others" in command("replace-secrets", "add", new, status=2)
    assert files(directory) == before


def test_without_a_step_it_replaces_both_but_only_on_one_machine(directory, command, monkeypatch):
    before = files(directory)
    command("replace-secrets")
    after = files(directory)
    assert [*map(len, after)] == [32, 65]
    assert not {*before} & {*after}
    monkeypatch.setattr(replace_secrets, "other_hosts", lambda _: ["host-b"])
    assert "also runs on host-b" in command("replace-secrets", status=2)
    assert files(directory) == after


def test_a_slave_of_an_earlier_release_stops_the_first_step(directory, command, new):
    before, config = files(directory), load_config(directory.config)
    old = load_identity(directory.config).credentials(Role.SLAVE, "slave-0")
    old.versions = old.versions._replace(release="0.8.0", protocol=10)

    async def scene():
        with contextlib.closing(await listen("127.0.0.1", 0, old, Recorder())) as slave:
            slaves = [replace(config.slaves[0], port=slave.port)]
            save_config(directory.config, replace(config, slaves=slaves))
            return await asyncio.to_thread(command, "replace-secrets", "add", new, status=1)

    assert re.search("runs release 0.8.0 .* upgrade the peer", asyncio.run(scene()))
    assert files(directory) == before
