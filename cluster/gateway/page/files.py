"""Serves the files of the page. They are read once, so no path of a request ever reaches the disk.

Only a browser gets the page at `/`; curl gets a text. The page may load nothing from other hosts, run no inline
script, turn no string into HTML, and be in no frame. No other page can read these files, not even an allowed one.
"""

from hashlib import sha256
from pathlib import Path
from typing import Final

import orjson
from aiohttp import web

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import GatewayConfig
from cluster.gateway.page.faucet import GIFT_WEI
from cluster.gateway.page.faucet_key import load_faucet_key
from cluster.gateway.page.playground import funded_test_keys, split_token
from cluster.gateway.port.admin import SPLIT_PATH
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import recipient_of

_FOLDER: Final = Path(__file__).with_name("static")
_TYPES: Final = {
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".json": "application/json",
    ".svg": "image/svg+xml",
    ".woff2": "font/woff2",
}
_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'"
)


class PageFiles:
    """The live page's static files and settings, held in memory; a `FindFile`."""

    def __init__(self, identity: Identity, gateway: GatewayConfig) -> None:
        token = split_token(identity, gateway)
        split_url = identity.config.url_of(gateway.admin) + SPLIT_PATH if token else None
        self._policy: Final = f"{_POLICY} {split_url}" if split_url else _POLICY
        self._files: Final[dict[str, tuple[bytes, dict[str, str]]]] = {}
        for path in _FOLDER.rglob("*"):
            if path.suffix in _TYPES:
                self._add(path.relative_to(_FOLDER), path.read_bytes())
        faucet = load_faucet_key(identity, gateway)
        settings = {
            "chainId": identity.genesis.chain_id,
            "testAccounts": [
                {"address": data(recipient_of(key)), "key": data(key)}
                for key in funded_test_keys(identity)
            ],
            "faucet": {"address": data(recipient_of(faucet)), "wei": hex(GIFT_WEI)}
            if faucet
            else None,
            "reshardCommand": "quarkparsec reshard",
            "splitUrl": split_url,
            "splitToken": token if identity.genesis.development else None,
        }
        self._add(Path("settings.json"), orjson.dumps(settings))

    def __call__(self, request: web.BaseRequest) -> web.Response | None:
        """Return the response with the file that `request` asks for, or None if there is no such file."""
        found = self._files.get(request.path)
        wants_html = "text/html" in request.headers.get("Accept", "")
        if found is None or (request.path == "/" and not wants_html):
            return None
        body, headers = found
        if request.headers.get("If-None-Match") == headers["ETag"]:
            return web.Response(status=304, headers=headers)
        return web.Response(body=body, headers=headers)

    def _add(self, path: Path, body: bytes) -> None:
        headers = {
            "Content-Type": _TYPES[path.suffix],
            "Content-Security-Policy": self._policy,
            "Cross-Origin-Resource-Policy": "same-origin",
            "Referrer-Policy": "no-referrer",  # the page's URL may have a token
            "X-Content-Type-Options": "nosniff",
            "Cache-Control": "no-cache",
            "ETag": f'"{sha256(body).hexdigest()[:16]}"',
            "Vary": "Accept",
        }
        self._files["/" if path.name == "index.html" else f"/page/{path}"] = body, headers
