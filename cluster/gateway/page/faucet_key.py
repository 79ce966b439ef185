"""The file with the private key from which the faucet pays."""

from pathlib import Path
from typing import Final

from cluster.bus.identity import Identity
from cluster.command_line.private_keys import plain_key
from cluster.configuration.cluster_file import GatewayConfig
from cluster.disk import bounded
from quarkparsec.codec.text import as_utf8
from quarkparsec.errors import InvalidInput

FAUCET_FILE: Final = "faucet.key"


def faucet_key_beside(genesis: Path) -> Path:
    """Return the path at which `new-genesis` writes the faucet's key for the file `genesis`."""
    return genesis.parent / f"{genesis.stem}.{FAUCET_FILE}"


def load_faucet_key(identity: Identity, gateway: GatewayConfig) -> bytes | None:
    """Read the private key of the faucet, or return None if `gateway` has no faucet. Raises InvalidInput."""
    path = identity.folder / FAUCET_FILE
    if not (gateway.has_page and gateway == identity.config.gateways[0] and path.exists()):
        return None
    if (
        key := plain_key(as_utf8(bounded.read_file(path, bounded.SECRET)).decode(errors="replace"))
    ) is None:
        raise InvalidInput(f"{path} must hold a valid private key of 64 hexadecimal digits")
    return key
