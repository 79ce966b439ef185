"""Reads the private keys that users give to commands: 64 hexadecimal digits, or an encrypted keystore."""

import re
import shlex
import sys
import unicodedata
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

import click

from cluster.command_line.keystore import decrypt
from cluster.command_line.options import UserPath
from cluster.disk import bounded
from cluster.disk.durable import is_private
from quarkparsec.codec.text import plain_text
from quarkparsec.crypto.signatures import is_private_key
from quarkparsec.errors import InvalidInput

NORMALIZED_BYTES_MAX: Final = 4_096
"""The longest password that is normalized. Nobody types more, and a run of accents takes quadratic time."""

_DIGITS: Final = re.compile(r"\s*(?:0x)?([0-9a-f]{64})\s*", re.IGNORECASE)


class Password(NamedTuple):
    """The contents of `--password-file`. If `text` is None, the user is prompted for each keystore."""

    text: bytes | None = None

    def __repr__(self) -> str:
        return "Password(…)"

    def spellings(self, keystore: str) -> Iterator[bytes]:
        """Yield the encodings of the password to try on the file `keystore`, the likeliest first.

        Raises InvalidInput.
        """
        text = _prompt_for_password(keystore) if self.text is None else self.text
        # geth takes a file's first line, and cast all of it without the white space at its end.
        found = [text.partition(b"\n")[0], text.rstrip()]
        # Systems spell accents in two ways, and ethers normalizes a password to NFKC.
        for typed in [
            _decode_password(given) for given in found if len(given) <= NORMALIZED_BYTES_MAX
        ]:
            found += [
                unicodedata.normalize(form, typed).encode() for form in ("NFC", "NFD", "NFKC")
            ]
        yield from dict.fromkeys(found)


PROMPT: Final = Password()

password_option: Final = click.option(
    "--password-file",
    "password",
    type=UserPath(),
    callback=lambda _, __, path: PROMPT if path is None else _read_password_file(path),
    help="File with the password of an encrypted keystore.",
    show_default="a prompt",
)


def plain_key(text: str) -> bytes | None:
    """Return the private key that `text` has in hexadecimal, or None if it is anything else."""
    found = _DIGITS.fullmatch(text)
    return key if found and is_private_key(key := bytes.fromhex(found[1])) else None


def parse_key(text: bytes, name: str, password: Password) -> bytes:
    """Return the private key in `text`, which comes from the file, option or variable `name`.

    Raises InvalidInput, whose message never contains `text`.
    """
    if text.lstrip().startswith(b"{"):
        return decrypt(text, name, password.spellings(name))
    if (key := plain_key(text.decode(errors="replace"))) is None:
        raise InvalidInput(f"{name} must be a private key of 64 hexadecimal digits, or a keystore")
    return key


def read_key(path: Path, password: Password) -> bytes:
    """Read the private key or keystore in the file `path`. Raises InvalidInput."""
    return parse_key(read_secret(path), str(path), password)


def read_secret(path: Path) -> bytes:
    """Read the key file or password file `path` as `plain_text`. Warns if others can read it. Raises InvalidInput."""
    try:
        text = bounded.read_file(path, bounded.SECRET)
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    if warning := permissions_warning(path):
        click.echo(f"Warning: {warning}", err=True)
    return plain_text(text)


def permissions_warning(path: Path) -> str | None:
    """Return a warning if users other than its owner can access the file `path`; otherwise None."""
    try:
        is_exposed = path.is_file() and not is_private(path)
    except OSError:  # it has just been deleted
        return None
    if not is_exposed:
        return None
    return f"{path} is readable by others; run `chmod 600 {shlex.quote(str(path))}`"


def _read_password_file(path: Path) -> Password:
    try:
        return Password(read_secret(path))
    except InvalidInput as error:
        raise click.BadParameter(str(error)) from None


def _prompt_for_password(keystore: str) -> bytes:
    if not (sys.stdin and sys.stdin.isatty()):
        raise InvalidInput(
            f"{keystore} is encrypted, and there is no terminal to ask for its password; use --password-file"
        )
    typed: str = click.prompt(
        f"Password of {keystore}", default="", show_default=False, hide_input=True, err=True
    )
    return typed.encode(errors="surrogateescape")


def _decode_password(text: bytes) -> str:
    """Decode `text` as UTF-8, or else as Windows-1252."""
    try:
        return text.decode()
    except UnicodeError:  # Windows calls this encoding ANSI
        return text.decode("cp1252", errors="replace")
