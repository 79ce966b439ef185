"""The file with the private key from which the faucet pays."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import GatewayConfig
from quarkparsec.chain.genesis.values import read_data
from quarkparsec.codec.text import as_utf8
from quarkparsec.crypto.signatures import is_private_key
from quarkparsec.errors import InvalidInput

FAUCET_FILE: Final = "faucet.key"


def faucet_key_beside(genesis: Path) -> Path:
    """Where `new-genesis` puts the key that belongs to a genesis file."""
    return genesis.parent / f"{genesis.stem}.{FAUCET_FILE}"


def load_faucet_key(identity: Identity, gateway: GatewayConfig) -> bytes | None:
    """The key of a gateway's faucet; None if it has none. Raises InvalidInput."""
    path = identity.folder / FAUCET_FILE
    if not (gateway.has_page and gateway == identity.config.gateways[0] and path.exists()):
        return None
    try:
        key = read_data(as_utf8(path.read_bytes()).decode(errors="replace"))
    except InvalidInput:  # its message would show the key
        key = b""
    if not is_private_key(key):
        raise InvalidInput(f"{path} must hold a valid private key of 64 hexadecimal digits")
    return key
