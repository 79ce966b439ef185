"""Decides on which chains the page pays from test accounts and has a Split button, and who may press that.

A *playground* is a chain whose genesis gives money to the public test keys, as devnet.json does. Anybody can spend
that money, so the page's faucet signs with those keys in the browser, and the node signs nothing. Other chains can
have a faucet with a key of its own (`faucet`).

A split can't be undone. The page asks the admin port for it, with a token that allows nothing else. The token only
exists for playgrounds and development chains whose admin port is on a loopback address. The launcher prints it in a
link. A development chain belongs to whoever can reach it, so there the page is given the token.
"""

import hmac
from typing import Final

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import GatewayConfig
from cluster.gateway.port.admin import load_token_secret
from quarkparsec.crypto.mnemonic import TEST_ACCOUNTS, TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.jsonrpc.policy import is_loopback
from quarkparsec.jsonrpc.users import TOKEN_PATH

_GENESIS_BYTES_MAX: Final = 2**20
"""A larger genesis file is no playground's. Reading all its accounts would delay every start."""


def funded_test_keys(identity: Identity) -> list[bytes]:
    """Return the well-known test keys whose accounts the genesis file funds."""
    if (identity.folder / identity.config.genesis).stat().st_size > _GENESIS_BYTES_MAX:
        return []
    keys = derive_keys(TEST_MNEMONIC, TEST_ACCOUNTS)
    return [key for key in keys if recipient_of(key) in identity.genesis.alloc.entries]


def split_token(identity: Identity, gateway: GatewayConfig) -> str | None:
    """Return the token with which the page of `gateway` may split the shards, or None if it may not."""
    is_for_play = identity.genesis.development or funded_test_keys(identity)
    if not (is_for_play and gateway.has_page and is_loopback(gateway.admin.host)):
        return None
    secret = load_token_secret(identity.folder / identity.config.token)
    return hmac.digest(secret, b"the page may split", "sha256")[:16].hex()


def page_link(identity: Identity, gateway: GatewayConfig) -> str:
    """Return the page's URL for the operator. The split token is in the fragment, which browsers don't send."""
    token = None if identity.genesis.development else split_token(identity, gateway)
    url = identity.config.url_of(gateway)
    url = url.replace("//0.0.0.0:", "//127.0.0.1:")  # browsers refuse the former
    if identity.config.authentication:  # what the launcher prints ends up in logs
        url += f"{TOKEN_PATH}TOKEN"
    return f"{url}/#token={token}" if token else f"{url}/"
