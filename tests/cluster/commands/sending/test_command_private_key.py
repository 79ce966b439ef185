"""The sources of a private key."""

from pathlib import Path

import pytest

from cluster.commands.sending.command import VARIABLE, read_private_key
from quarkparsec.crypto.mnemonic import TEST_MNEMONIC, derive_keys
from quarkparsec.errors import InvalidInput

SECRET = bytes(range(32))


def test_a_development_account_has_a_number(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, SECRET.hex())
    assert read_private_key(None, 3) == derive_keys(TEST_MNEMONIC, 4)[3]


def test_a_file_takes_precedence_over_the_environment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(VARIABLE, "0x" + SECRET.hex())
    assert read_private_key(None, None) == SECRET
    file = tmp_path / "key"
    file.write_text("11" * 32 + "\n")
    assert read_private_key(file, None) == b"\x11" * 32


@pytest.mark.parametrize("text", ["", "0x", "11" * 31, "zz" * 32, "11 " * 32])
def test_an_invalid_key_is_refused_without_showing_it(
    text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(VARIABLE, text)
    with pytest.raises(
        InvalidInput,
        match=rf"^\${VARIABLE} must be a private key of 64 hexadecimal digits, or a keystore$",
    ):
        read_private_key(None, None)
