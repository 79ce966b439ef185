"""Every command takes a keystore in place of a private key, as people save it, and explains what is wrong."""

import json
import unicodedata
from pathlib import Path

import pytest
from click.testing import CliRunner
from eth_keyfile import create_keyfile_json

from cluster.command_line.private_keys import PROMPT, Password, parse_key, read_key, read_secret
from cluster.commands.entry import main
from cluster.commands.sending.command import VARIABLE, read_private_key
from cluster.configuration.genesis_file import DEVNET
from cluster.local.directory.layout import DataDirectory
from cluster.network.keys import KeyFile, read_keys
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.jsonrpc.answers.admin import AdminStatus
from tests.cluster.command_line.keystores import KEY, OF_CAST, WORDS
from tests.cluster.devnet import ORDINARY
from tests.jsonrpc.answers.samples import sample, whole

RIGHT = Password(WORDS.encode())


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def saved(name, text, encoding="utf-8"):
    path = Path(name)
    path.touch(0o600)
    path.write_bytes(text.encode(encoding))
    return path


def command(line, password=WORDS):
    words = [*line.split(), "--password-file", str(saved("password", password))]
    result = CliRunner().invoke(main, words, catch_exceptions=False)
    return result.exit_code, result.output


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
@pytest.mark.parametrize("end", ["", " \r\n\r\n", "\r\nanother password\r\n"])
def test_a_keystore_and_its_password_are_read_as_editors_save_them(encoding, end):
    text = json.dumps(json.loads(OF_CAST), indent=2).replace("\n", "\r\n")
    password = Password(read_secret(saved("password", WORDS + end, encoding)))
    assert read_key(saved("key", f"\r\n{text}\r\n", encoding), password) == KEY


@pytest.mark.parametrize("kdf", ["scrypt", "pbkdf2"])
@pytest.mark.parametrize("words", ["", " spaces ", "密码🔑", unicodedata.normalize("NFD", WORDS)])
def test_both_kinds_of_keystores_open_with_any_password(kdf, words):
    text = json.dumps(create_keyfile_json(KEY, words.encode(), kdf=kdf, iterations=2))
    password = Password(unicodedata.normalize("NFC", f"{words}\n").encode())
    assert parse_key(text.replace("crypto", "Crypto").encode(), "it", password) == KEY


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ('"version":3}', "", "damaged.*truncated"),
        ('"version":3', '"version":4', "unsupported.*version"),
        ('"mac"', '"max"', "missing required field `mac`"),
        ('"salt":"', '"salt":"z', "damaged.*salt"),
        ("128-ctr", "128-cbc", "unsupported.*aes-128-cbc"),
        ("scrypt", "argon2", "unsupported.*argon2"),
        ("8192", str(2**40), "at most 8388608"),
        ("8192", "8191", "power of two"),
        ('"p":1', '"p":1000000', r"<= 256.*kdfparams\.p"),
        ('"r":8', '"r":0', r">= 1.*kdfparams\.r"),
        ('"dklen":32', '"dklen":16', ">= 32.*dklen"),
        ('scrypt","kdfparams":{', 'pbkdf2","kdfparams":{"c":10000001,', "<= 10000000"),
        ('"id"', f'"address":"{"ab" * 20}","id"', "its key doesn't match its address"),
    ],
)
def test_a_damaged_or_absurd_keystore_is_explained(old, new, reason):
    with pytest.raises(InvalidInput, match=reason):
        parse_key(OF_CAST.replace(old, new).encode(), "it", RIGHT)


def test_only_a_terminal_is_asked_for_the_password(monkeypatch):
    monkeypatch.setenv(VARIABLE, OF_CAST)
    monkeypatch.setattr("click.termui.hidden_prompt_func", lambda _: WORDS)
    monkeypatch.setattr("sys.stdin.isatty", lambda: False)
    with pytest.raises(InvalidInput, match=r"no terminal.*--password-file"):
        read_private_key(None, None)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    assert read_private_key(None, None) == KEY


@pytest.mark.parametrize("mode", [0o600, 0o640, 0o604])
def test_commands_and_masters_warn_of_a_key_that_others_can_read(mode, capsys, caplog):
    path = saved("key", KEY.hex())
    path.chmod(mode)
    assert read_key(path, PROMPT) == KEY
    assert KeyFile(path).refresh()
    for said in (capsys.readouterr().err, caplog.text):
        assert ("run `chmod 600 key`" in said) == (mode != 0o600)


def test_a_keystore_in_a_data_directory_is_explained():
    with pytest.raises(InvalidInput, match=r"is a keystore.*add-key"):
        read_keys(saved("member.key", OF_CAST))


@pytest.mark.parametrize(
    ("line", "user"),
    [
        ("send --url localhost:1 --data 0x00", "sending.command._send"),
        ("loadtest --url localhost:1", "loadtest.command.Wallet"),
        ("add-key producer", "members.add_key.add_key"),
        ("handover", "producer.handover.sign_text"),
    ],
)
def test_a_command_uses_the_key_of_a_keystore(line, user, monkeypatch):
    def use(*arguments):
        raise Unavailable(f"has the key: {KEY in arguments}")

    DataDirectory(Path("data")).prepare(ORDINARY._replace(rpc_port=0, admin_port=0))
    monkeypatch.setattr(f"cluster.commands.{user}", use)
    monkeypatch.setattr(
        "cluster.commands.producer.handover.ask_status", lambda _: sample(AdminStatus, {})
    )
    monkeypatch.setattr("cluster.commands.producer.handover.ask_admin", lambda *_: "a message")
    line += f" --keystore {saved('key', OF_CAST)}"
    assert command(line) == (2, "Error: has the key: True\n")
    assert command(line, "oops") == (
        2,
        "Error: wrong password for key, or the keystore is damaged\n",
    )


def test_a_new_cluster_stores_the_keys_beside_its_genesis_file_for_its_owner_alone():
    fields = json.loads(DEVNET.read_text()) | {"producer": f"0x{recipient_of(KEY).hex()}"}
    saved("chain.json", json.dumps(fields))
    for name in ("producer", "faucet"):
        saved(f"chain.{name}.key", OF_CAST)
    line = "new-cluster --genesis chain.json --replicas 1 127.0.0.1"
    assert "wrong password" in command(line, "oops")[1]
    assert not Path("data").exists()
    assert command(line)[0] == 0
    paths = list(Path("data").glob("*.key"))
    assert [(it.read_text(), it.stat().st_mode & 0o777) for it in paths] == [
        (f"0x{KEY.hex()}\n", 0o600)
    ] * 2


def test_the_key_for_approvals_is_not_copied_to_a_node(monkeypatch):
    DataDirectory(Path("data")).prepare(ORDINARY._replace(rpc_port=0, admin_port=0))
    members = [{"label": "a", "address": "0x", "approver": f"0x{recipient_of(KEY).hex()}"}]
    status = {"network": {"role": "producer"}, "rules": {"members": members, "upcoming": []}}
    monkeypatch.setattr(
        "cluster.commands.members.add_key.ask_admin", lambda *_: whole(AdminStatus, status)
    )
    code, said = command(f"add-key member --keystore {saved('key', OF_CAST)}")
    assert (code, "must stay offline" in said, Path("data/member.key").exists()) == (
        1,
        True,
        False,
    )


def test_a_very_long_password_is_only_tried_as_it_is():
    text = ("\u0301\u0316" * 2_000).encode()
    assert [*Password(text).spellings("keystore")] == [text]
