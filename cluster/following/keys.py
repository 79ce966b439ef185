"""The keys with which a cluster signs blocks: `producer.key` in the data directory, one in each line.

The last one is the newest. Earlier ones stay, because a block is signed when a follower asks for it.
"""

from __future__ import annotations

import secrets
from pathlib import Path
from typing import Final

from cluster.disk.durable import write_file
from quarkparsec.chain.genesis import Genesis
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.codec.text import as_utf8
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import recipient_of
from quarkparsec.crypto.signatures import is_private_key
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Recipient

KEY_FILE: Final = "producer.key"

DEVNET_KEY: Final = bytes(keccak(b"QuarkParsec devnet producer"))
"""The key of the devnet's producer. It is public, like the keys of the devnet's accounts."""


def key_beside(genesis: Path) -> Path:
    """Where `new-genesis` puts the producer's key that belongs to a genesis file."""
    return genesis.parent / f"{genesis.stem}.{KEY_FILE}"


def read_keys(path: Path) -> dict[Recipient, bytes]:
    """The keys in a file; none if it doesn't exist. Raises InvalidInput."""
    try:
        lines = as_utf8(path.read_bytes()).decode(errors="replace").split()
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise InvalidInput(f"cannot read {path}: {error.strerror}") from error
    try:
        keys = [parse_data(f"0x{line.removeprefix('0x')}", size=32) for line in lines]
    except InvalidInput:  # its message would show the key
        keys = [b""]
    if not all(map(is_private_key, keys)):
        raise InvalidInput(f"each line of {path} must be a private key of 64 hexadecimal digits")
    return {recipient_of(key): key for key in keys}


def add_key(path: Path, key: bytes | None = None) -> Recipient:
    """Add a key to a file, by default a new one. Returns its address. Raises InvalidInput, OSError."""
    key = key or secrets.token_bytes(32)
    lines = dict.fromkeys((*read_keys(path).values(), key))
    write_file(path, "".join(f"{data(each)}\n" for each in lines).encode(), private=True)
    return recipient_of(key)


def give_key(folder: Path, genesis: Genesis, source: Path | None = None) -> None:
    """Give a new data directory the producer's key, if it is the devnet's or lies beside the file `source`."""
    known = {
        recipient_of(DEVNET_KEY): DEVNET_KEY,
        **(read_keys(key_beside(source)) if source else {}),
    }
    if genesis.producer in known:
        add_key(folder / KEY_FILE, known[genesis.producer])
