"""The keys that a new chain takes from beside its genesis file.

They are read before anything is written or deleted, because a keystore's password may be wrong.
"""

from collections.abc import Mapping
from pathlib import Path

from cluster.command_line.keystore import is_keystore
from cluster.command_line.private_keys import PROMPT, Password, parse_key, read_key, read_secret
from cluster.disk.durable import delete_file
from cluster.gateway.page.faucet_key import FAUCET_FILE, faucet_key_beside
from cluster.network.keys import (
    DEVNET_KEY,
    KEY_FILE,
    StoredKey,
    add_key,
    address_of,
    key_beside,
    read_keys,
)
from quarkparsec.chain.genesis import Genesis

FirstKeys = Mapping[str, StoredKey]
"""Keys by the names of their files in the data directory."""


def first_keys(
    genesis: Genesis, source: Path | None = None, password: Password = PROMPT
) -> FirstKeys:
    """Read a new chain's producer key and faucet key from beside the genesis file `source`. The devnet's producer key
    is built in. Raises InvalidInput."""
    known: list[StoredKey] = [DEVNET_KEY]
    if source and (path := key_beside(source)).exists():
        text = read_secret(path)
        known += (
            [parse_key(text, str(path), password)]
            if is_keystore(text)
            else read_keys(path).values()
        )
    fitting = [key for key in known if address_of(key) == genesis.producer]
    keys = {KEY_FILE: fitting[-1]} if fitting else {}
    if source and (path := faucet_key_beside(source)).is_file():
        keys[FAUCET_FILE] = read_key(path, password)
    return keys


def give_keys(folder: Path, keys: FirstKeys) -> None:
    """Write keys into a new data directory. Raises OSError."""
    for name, key in keys.items():
        if name == FAUCET_FILE:  # it has only one key, and a failed start may have left another
            delete_file(folder / name)
        add_key(folder / name, key)
