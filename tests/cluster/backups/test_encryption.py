"""Our files and keys are those of the command `age`."""

import base64
import io
import os
import shutil
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path

import pyrage
import pytest

from cluster.backups.encryption import Identities, Recipients
from quarkparsec.errors import DiskFull, InvalidInput
from tests.needs import skip_without_age

PLAIN = os.urandom(200_000)


def output_of(*command, given=b""):
    return subprocess.run(command, input=given, capture_output=True, check=True).stdout


def own_key(path):
    key = pyrage.x25519.Identity.generate()
    path.write_text(f"{key}\n")
    return str(key.to_public())


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["age", "ssh"])
def test_age_reads_our_files_and_we_read_its_own(kind, tmp_path):
    skip_without_age()
    key = tmp_path / "key"
    if kind == "age":
        output_of("age-keygen", "-o", key)
        public = output_of("age-keygen", "-y", key).decode().strip()
    else:
        if shutil.which("ssh-keygen") is None:
            pytest.skip("needs ssh-keygen, which Debian has in openssh-client")
        output_of("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "a comment", "-f", key)
        public = key.with_suffix(".pub").read_text().strip()
    recipients, streamed = Recipients([own_key(tmp_path / "other"), public]), io.BytesIO()
    recipients.encrypt_file(io.BytesIO(PLAIN), streamed.write)
    for stored in (recipients.encrypt(PLAIN), streamed.getvalue()):
        assert output_of("age", "--decrypt", "--identity", key, given=stored) == PLAIN
    assert Identities([key]).decrypt(output_of("age", "-r", public, given=PLAIN)) == PLAIN


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_key_file_may_have_comments_several_keys_and_the_habits_of_windows(encoding, tmp_path):
    keys = [pyrage.x25519.Identity.generate() for _ in range(2)]
    text = "".join(f"# public key: {key.to_public()}\r\n {key} \r\n\r\n" for key in keys)
    (tmp_path / "keys").write_bytes(text.encode(encoding))
    stored = Recipients([str(keys[1].to_public())]).encrypt(b"plain")
    assert Identities([tmp_path / "keys"]).decrypt(stored) == b"plain"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("", "no private key"),
        ("age1hunter2", "no private key"),
        ("AGE-SECRET-KEY-1HUNTER2", "no private key"),
        ("-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2", "no private key"),
        ("age-encryption.org/v1\n-> scrypt hunter2", "has a passphrase"),
    ],
)
def test_a_file_without_a_usable_key_is_named_but_not_repeated(text, reason, tmp_path):
    (tmp_path / "key").write_text(text)
    with pytest.raises(InvalidInput, match=reason) as refusal:
        Identities([tmp_path / "key"])
    assert "hunter2" not in str(refusal.value).lower()


def test_a_wrong_key_and_a_changed_file_are_refused(tmp_path):
    stored = Recipients([own_key(tmp_path / "right")]).encrypt(PLAIN)
    own_key(tmp_path / "wrong")
    for name, file in (
        ("wrong", stored),
        ("right", stored[:-1]),
        ("right", stored[:70_000]),
        ("right", b"?"),
    ):
        identities = Identities([tmp_path / name])
        with pytest.raises(InvalidInput, match="no key of --identity decrypts it"):
            identities.decrypt(file)
        with pytest.raises(InvalidInput, match="no key of --identity decrypts it"):
            identities.decrypt_file(io.BytesIO(file), len)


@pytest.mark.parametrize("plain", [b"a file that fits a buffer", PLAIN], ids=len)
def test_a_full_disk_is_not_mistaken_for_a_finished_file(plain, tmp_path):
    recipients = Recipients([own_key(tmp_path / "key")])

    def write(_):
        raise DiskFull("no room")

    with pytest.raises(DiskFull):
        recipients.encrypt_file(io.BytesIO(plain), write)
    with pytest.raises(DiskFull):
        Identities([tmp_path / "key"]).decrypt_file(io.BytesIO(recipients.encrypt(plain)), write)


def test_only_encryption_needs_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "pyrage", None)
    with pytest.raises(InvalidInput, match="it is encrypted; name"):
        Identities([]).decrypt(b"")
    with pytest.raises(InvalidInput, match="-m pip install boto3 pyrage"):
        Recipients(["age1"])


def test_a_key_in_place_of_its_file_is_not_repeated():
    key = str(pyrage.x25519.Identity.generate())
    with pytest.raises(InvalidInput, match="takes the name of a file") as refusal:
        Identities([Path(key)])
    assert key not in str(refusal.value)


def ssh_key(path, *options):
    if shutil.which("ssh-keygen") is None:
        pytest.skip("needs ssh-keygen, which Debian has in openssh-client")
    output_of("ssh-keygen", "-q", "-N", "", "-f", path, *(options or ("-t", "ed25519")))
    return path.with_suffix(".pub").read_text()


@pytest.mark.slow
def test_each_of_several_keys_in_one_text_or_one_file_counts(tmp_path):
    paths = [tmp_path / name for name in ("alice", "bob", "carol")]
    public = [ssh_key(paths[0]), ssh_key(paths[1]), own_key(paths[2])]
    stored = Recipients(["".join(public)]).encrypt(b"plain")
    assert [Identities([path]).decrypt(stored) for path in paths] == [b"plain"] * 3
    (tmp_path / "all").write_text(
        "".join(path.read_text() for path in paths).replace("\n", "\r\n")
    )
    for key in public:
        assert (
            Identities([tmp_path / "all"]).decrypt(Recipients([key]).encrypt(b"plain")) == b"plain"
        )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "cause"),
    [("-t rsa -b 2048 -m PKCS8", "PKCS #8"), ("-t ed25519 -a 1 -N hunter2", "a passphrase")],
)
def test_a_private_key_that_needs_a_conversion_works_after_the_advised_one(
    options, cause, tmp_path
):
    stored = Recipients([ssh_key(key := tmp_path / "key", *options.split())]).encrypt(b"plain")
    with pytest.raises(InvalidInput, match=f"{cause}.*`ssh-keygen -p -N '' -f COPY`"):
        Identities([key])
    output_of("ssh-keygen", "-p", "-N", "", "-f", key, "-P", "hunter2")
    assert Identities([key]).decrypt(stored) == b"plain"


@pytest.mark.parametrize(
    ("bits", "is_usable"), [(2_040, False), (2_048, True), (4_096, True), (4_104, False)]
)
def test_the_size_of_a_key_of_rsa_is_named(bits, is_usable):
    fields = b"ssh-rsa", b"\x01\x00\x01", b"\x00" + b"\xff" * (bits // 8)
    encoded = base64.b64encode(b"".join(len(field).to_bytes(4) + field for field in fields))
    with nullcontext() if is_usable else pytest.raises(InvalidInput, match="2,048 to 4,096 bits"):
        Recipients([f"ssh-rsa {encoded.decode()}"])
