"""Every command takes a keystore in place of a private key, as people save it, and explains what is wrong."""

import hashlib
import json
import unicodedata
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner
from eth_keyfile import create_keyfile_json, keyfile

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


def keystore_with(kdf, salt_bytes=32, dklen=32, **costs):
    store = json.loads(OF_CAST)
    costs |= {"prf": "hmac-sha256"} if kdf == "pbkdf2" else {}
    parameters = {"salt": "ab" * salt_bytes, "dklen": dklen, **costs}
    store["crypto"] |= {"kdf": kdf, "kdfparams": parameters}
    return json.dumps(store).encode()


@pytest.fixture
def derive(monkeypatch):
    """Takes the place of both functions that derive a key, so that no password fits."""
    derive = Mock(return_value=bytes(32))
    for name in ("_derive_scrypt_key", "_derive_pbkdf_key"):
        monkeypatch.setattr(keyfile, name, derive)
    return derive


@pytest.mark.parametrize(
    ("kdf", "most", "beyond", "reason"),
    [
        ("scrypt", {"n": 2**20, "r": 8, "p": 1}, {"r": 9}, "n × r × p at most 8388608"),
        ("scrypt", {"n": 2, "r": 256, "p": 1}, {"r": 257}, r"<= 256.*\.r"),
        ("scrypt", {"n": 2, "r": 1, "p": 256}, {"p": 257}, r"<= 256.*\.p"),
        ("scrypt", {"n": 2, "r": 8, "p": 256}, {"r": 10, "p": 205}, "r × p must be at most 2048"),
        (
            "scrypt",
            {"n": 2, "r": 8, "p": 256, "salt_bytes": 4_096},
            {"salt_bytes": 4_097},
            "the salt has 4097 bytes, but with this r and p it may have at most 4096",
        ),
        ("scrypt", {"n": 2, "r": 1, "p": 1, "dklen": 64}, {"dklen": 65}, "<= 64.*dklen"),
        ("pbkdf2", {"c": 10_000_000}, {"c": 10_000_001}, "<= 10000000"),
        ("pbkdf2", {"c": 1, "dklen": 64}, {"dklen": 65}, "<= 64.*dklen"),
        ("pbkdf2", {"c": 1, "dklen": 32}, {"dklen": 31}, ">= 32.*dklen"),
    ],
)
def test_a_keystore_beyond_a_limit_is_refused_before_any_work(kdf, most, beyond, reason, derive):
    with pytest.raises(InvalidInput, match=reason):
        parse_key(keystore_with(kdf, **most | beyond), "it", RIGHT)
    assert not derive.called
    with pytest.raises(InvalidInput, match="wrong password"):
        parse_key(keystore_with(kdf, **most), "it", RIGHT)
    assert derive.called


@pytest.mark.parametrize(
    ("kdf", "costs"),
    [
        pytest.param("scrypt", {"n": 2**18, "r": 8, "p": 1}, id="geth and Besu"),
        pytest.param("scrypt", {"n": 2**12, "r": 8, "p": 6}, id="geth --lightkdf"),
        pytest.param("scrypt", {"n": 2**17, "r": 8, "p": 1}, id="ethers"),
        pytest.param("scrypt", {"n": 2**18, "r": 1, "p": 8}, id="the specification's example"),
        pytest.param("pbkdf2", {"c": 1_000_000}, id="eth-keyfile"),
    ],
)
def test_the_costs_that_wallets_choose_are_within_the_limits(kdf, costs, derive):
    with pytest.raises(InvalidInput, match="wrong password"):
        parse_key(keystore_with(kdf, **costs), "it", RIGHT)
    assert derive.called


def test_neither_a_long_password_nor_a_long_derived_key_adds_work(derive):
    password = b"x" * 2**20
    with pytest.raises(InvalidInput, match="wrong password"):
        parse_key(keystore_with("pbkdf2", c=1, dklen=64), "it", Password(password))
    ((parameters, given),) = [call.args for call in derive.call_args_list]
    assert (parameters["dklen"], given) == (32, hashlib.sha256(password).digest())


@pytest.mark.parametrize("kdf", ["scrypt", "pbkdf2"])
@pytest.mark.parametrize("length", [64, 65])
def test_a_keystore_with_a_long_password_and_a_long_derived_key_opens(kdf, length, monkeypatch):
    monkeypatch.setattr(keyfile, "DKLEN", 64)
    store = create_keyfile_json(KEY, b"x" * length, kdf=kdf, iterations=2)
    assert store["crypto"]["kdfparams"]["dklen"] == 64
    assert parse_key(json.dumps(store).encode(), "it", Password(b"x" * length)) == KEY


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
