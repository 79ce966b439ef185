"""The keys of a cluster, in the data directory: `producer.key` signs blocks, and `member.key` attestations.

Each line has a private key, or says in JSON where a remote signer is. The last one is the newest. Earlier ones stay,
because a block is signed when a follower asks for it.
"""

import asyncio
import logging
import secrets
from pathlib import Path
from typing import Final

import msgspec

from cluster.command_line.keystore import is_keystore
from cluster.command_line.private_keys import permissions_warning, plain_key
from cluster.disk import bounded
from cluster.disk.durable import write_file
from cluster.disk.watched import version_of
from cluster.network.remote_signer import RemoteKey, SignerSettings
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.codec.text import as_utf8
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.network.urls import check_url
from quarkparsec.types import Recipient

KEY_FILE: Final = "producer.key"
MEMBER_KEY_FILE: Final = "member.key"

StoredKey = bytes | RemoteKey

DEVNET_KEY: Final = bytes(keccak(b"QuarkParsec devnet producer"))
"""The key of the devnet's producer. It is public, like the keys of the devnet's accounts."""

log = logging.getLogger("network")


def key_beside(genesis: Path) -> Path:
    """Return the path at which `new-genesis` puts the producer's key for the file `genesis`."""
    return genesis.parent / f"{genesis.stem}.{KEY_FILE}"


def read_keys(path: Path) -> dict[Recipient, StoredKey]:
    """Read the keys in `path`, by address. A missing file has none. Raises InvalidInput."""
    try:
        text = as_utf8(bounded.read_file(path, bounded.SECRET))
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    if is_keystore(text):
        raise InvalidInput(
            f"{path} is a keystore, but a cluster has no password; "
            "move it away, and give it to `quarkparsec add-key`"
        )
    keys: list[StoredKey] = []
    for line in map(str.strip, text.decode(errors="replace").splitlines()):
        keys += [_remote_key(path, line)] if line.startswith("{") else _private_keys(path, line)
    return {address_of(key): key for key in keys}


def address_of(key: StoredKey) -> Recipient:
    """Return the address of a local or remote `key`."""
    return recipient_of(key) if isinstance(key, bytes) else key.address


def add_key(path: Path, key: StoredKey | None = None) -> Recipient:
    """Add a key to a file, by default a new one, in place of any other of its address. Returns that address.
    Raises InvalidInput, OSError."""
    key = key or secrets.token_bytes(32)
    lines = (
        data(stored)
        if isinstance(stored, bytes)
        else msgspec.json.encode(stored.settings).decode()
        for stored in (read_keys(path) | {address_of(key): key}).values()
    )
    write_file(path, "".join(f"{line}\n" for line in lines).encode(), private=True)
    return address_of(key)


def _private_keys(path: Path, line: str) -> list[StoredKey]:
    keys = [plain_key(word) or b"" for word in line.split()]
    if not all(keys):
        raise InvalidInput(f"each line of {path} must be a private key of 64 hexadecimal digits")
    return [*keys]


def _remote_key(path: Path, line: str) -> RemoteKey:
    with malformed_as(InvalidInput, f"a remote signer in {path}"):
        settings = read_typed_json(line.encode(), SignerSettings)
    check_url(settings.url)
    return RemoteKey(settings)


class KeyFile:
    """The keys in a file that an operator may change at any time."""

    def __init__(self, path: Path) -> None:
        self.keys: dict[Recipient, StoredKey] = {}
        self._path: Final = path
        self._version: list[object] = [None]
        """The version of the file that was read last. At first, that of a missing one."""
        self._closing: Final[set[asyncio.Task[None]]] = set()

    def refresh(self) -> bool:
        """Reload the keys if the file has changed. Returns whether they were reloaded."""
        before, self._version = self._version, version_of([self._path])
        if before == self._version:
            return False
        try:
            keys = read_keys(self._path)
        except InvalidInput as error:
            log.warning("%s; keeping the previous keys until the file is corrected", error)
            return False
        if warning := permissions_warning(self._path):
            log.warning("%s", warning)
        self.close()
        self.keys = keys
        return True

    @property
    def trouble(self) -> str:
        """Why the last request to a remote signer has failed; "" if none has."""
        return next((key.trouble for key in self._remote() if key.trouble), "")

    def close(self) -> None:
        """Close the connections to remote signers."""
        for key in self._remote():
            self._closing.add(task := asyncio.create_task(key.close()))
            task.add_done_callback(self._closing.discard)

    def _remote(self) -> list[RemoteKey]:
        return [key for key in self.keys.values() if isinstance(key, RemoteKey)]
