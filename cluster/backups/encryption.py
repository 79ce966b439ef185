"""Encryption to public keys in the format of `age`, through pyrage. No error repeats a key."""

import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, BinaryIO, Final

from cluster.backups.extra import load_library
from cluster.disk import bounded
from quarkparsec.codec.text import plain_text
from quarkparsec.errors import InvalidInput, QuarkparsecError
from quarkparsec.maintenance.backups.settings import split_keys
from quarkparsec.maintenance.backups.verification import NoKey

_PURPOSE: Final = "an encrypted backup"
_WITH_PASSPHRASE: Final = (b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE")
_PEM_KEY: Final = re.compile(
    r"^-----BEGIN ([A-Z0-9 ]+)-----$.*?(?:^-----END [A-Z0-9 ]+-----$|\Z)", re.M | re.S
)
_RSA_SIZE: Final = "is an RSA key of a size that can't be used here; take one of 2,048 to 4,096 bits, or of ed25519"


class Recipients:
    """The public keys to which files are encrypted. Implements `Encryption`."""

    def __init__(self, texts: Sequence[str]) -> None:
        """Each of `texts` may have several keys. Raises InvalidInput."""
        self._age: Final = load_library("pyrage", _PURPOSE)
        self.texts: Final = [key for text in texts for key in split_keys(text)]
        self._keys: Final = []
        for number, text in enumerate(self.texts, 1):
            kind = self._age.ssh if text.startswith("ssh-") else self._age.x25519
            try:
                self._keys.append(kind.Recipient.from_str(text))
            except self._age.RecipientError as error:
                cause = "is mistyped, or none of these kinds of public keys: age's X25519, ssh-ed25519, ssh-rsa"
                raise InvalidInput(
                    f"the backup's recipient number {number} {_RSA_SIZE if 'RsaModulus' in str(error) else cause}"
                ) from None

    def encrypt(self, plain: bytes) -> bytes:
        """Encrypt a small file in memory."""
        return bytes(self._age.encrypt(plain, self._keys))

    def encrypt_file(self, plain: BinaryIO, write: Callable[[bytes], object]) -> None:
        """Encrypt the rest of the file `plain`, and pass the pieces to `write`. Raises what `write` raises, and
        OSError."""
        with _Sink(write) as sink:
            self._age.encrypt_io(plain, sink, self._keys)


class Identities:
    """The private keys with which a restore reads encrypted files."""

    def __init__(self, paths: Sequence[Path]) -> None:
        """`paths`: files of `age-keygen` or `ssh-keygen`, if there are any. Raises InvalidInput, OSError."""
        self._keys: Final = [key for path in paths for key in _read_identities(path)]

    def decrypt(self, stored: bytes) -> bytes:
        """Decrypt a small file in memory. Raises InvalidInput."""
        age = self._library()
        try:
            return bytes(age.decrypt(stored, self._keys))
        except age.DecryptError as error:
            raise _unreadable(error) from None

    def decrypt_file(self, stored: BinaryIO, write: Callable[[bytes], object]) -> None:
        """Decrypt the rest of the file `stored`, and pass the pieces to `write`. Raises InvalidInput, and what
        `write` raises."""
        age = self._library()
        with _Sink(write) as sink:
            try:
                age.decrypt_io(stored, sink, self._keys)
            except (age.DecryptError, OSError) as error:
                raise _unreadable(error) from None

    def check_are_given(self) -> None:
        """Raise NoKey if there is no key at all."""
        if not self._keys:
            raise NoKey("it is encrypted; name the file of a private key with --identity")

    def _library(self) -> Any:
        self.check_are_given()
        return load_library("pyrage", _PURPOSE)


class _Sink:
    """A file-like adapter for pyrage. Leaving its context re-raises the first error of `write`, which pyrage would
    wrap, or lose on the last write."""

    def __init__(self, write: Callable[[bytes], object]) -> None:
        self._write: Final = write
        self._error: BaseException | None = None

    def __enter__(self) -> _Sink:
        return self

    def __exit__(self, *_: object) -> None:
        if self._error is not None:
            raise self._error

    def write(self, piece: bytes) -> int:
        try:
            self._write(piece)
        except (OSError, QuarkparsecError, KeyboardInterrupt) as error:
            self._error = self._error or error
            raise
        return len(piece)

    def flush(self) -> None:
        """Do nothing, because nothing is buffered."""


def _unreadable(error: Exception) -> NoKey:
    return NoKey(f"no key of --identity decrypts it ({error})")


def _read_identities(path: Path) -> list[Any]:
    """Read the private keys in a file of `age-keygen` or `ssh-keygen`. Raises InvalidInput, OSError."""
    if any(mark in str(path) for mark in ("AGE-SECRET-KEY-", "PRIVATE KEY-----")):
        raise InvalidInput("--identity takes the name of a file, and not the private key itself")
    age, text = (
        load_library("pyrage", _PURPOSE),
        plain_text(bounded.read_file(path, bounded.SECRET)),
    )
    if text.lstrip().startswith(_WITH_PASSPHRASE):
        raise InvalidInput(
            f"{path} has a passphrase; pass it as --identity <(age --decrypt {path})"
        )
    lines = "\n".join(line.strip() for line in text.decode(errors="replace").splitlines())
    # The library reads only the first SSH key of a text.
    keys = [_ssh_identity(age, found, path) for found in _PEM_KEY.finditer(lines)]
    others = [line for line in _PEM_KEY.sub("", lines).splitlines() if line[:1] not in ("", "#")]
    try:
        wanted = (line for line in others if not keys or line.startswith("AGE-SECRET-KEY-"))
        keys += [age.x25519.Identity.from_str(line) for line in wanted]
    except age.IdentityError:
        keys = []
    if not keys:
        raise _no_private_key(path)
    return keys


def _ssh_identity(age: Any, pem: re.Match[str], path: Path) -> Any:
    """Parse the private SSH key `pem` from the file `path`. Raises InvalidInput."""
    try:
        return age.ssh.Identity.from_buffer(f"{pem[0]}\n".encode())
    except age.IdentityError as error:
        has_passphrase = "ENCRYPTED" in pem[0] or "decrypted" in str(error)
    if not (has_passphrase or pem[1] == "PRIVATE KEY"):
        raise _no_private_key(path)
    raise InvalidInput(
        f"{path} has {'a passphrase' if has_passphrase else 'the format PKCS #8'}, which can't be read here; "
        "copy the file, convert the copy with `ssh-keygen -p -N '' -f COPY`, and name that"
    )


def _no_private_key(path: Path) -> InvalidInput:
    return InvalidInput(
        f"{path} has no private key as age-keygen writes it (AGE-SECRET-KEY-1…), "
        "nor one of SSH: ed25519, or RSA of 2,048 to 4,096 bits"
    )
