"""A key that is in another service, which signs with `eth_sign`, as Web3Signer and anvil do.

The signer isn't trusted to be right: each signature must be the expected address's. Nothing waits for it but whoever
needs that signature, so blocks continue while it is slow or unreachable.
"""

import asyncio
import ssl
from typing import Final

import msgspec

from cluster.access.certificates import client_context, load_client_certificate
from cluster.disk import bounded
from cluster.network.source_client import SourceClient
from quarkparsec.codec.quantities import data, parse_data
from quarkparsec.crypto.signatures import signer_of_text, with_usual_parity
from quarkparsec.errors import InvalidInput, QuarkparsecError, Unavailable
from quarkparsec.network.urls import shown_url
from quarkparsec.primitives.cache import Cache
from quarkparsec.types import RECIPIENT_BYTES, Recipient

SIGNER_TIMEOUT_MS: Final = 3_000
"""The timeout for one signature. It is shorter than that of a follower that waits for the signature."""

SIGNATURES_KEPT_MAX: Final = 256
"""Followers that keep up all want the same signature, and a proof of tenures wants a page of them."""

REQUESTS_MAX: Final = 32
"""Requests that wait for one signer."""


class SignerSettings(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """How to reach a remote signer: a line of a file of keys, in JSON. The files are in PEM."""

    address: str
    url: str
    root_ca: str | None = None
    client_cert: str | None = None
    client_private_key: str | None = None


class NotSignedYet(Unavailable):
    """A remote key has been asked for a signature that it must fetch first."""

    def __init__(self, key: RemoteKey, text: str) -> None:
        super().__init__("the remote signer hasn't been asked yet")
        self.key, self.text = key, text


class RemoteKey:
    """One key of a remote signer. It is a `chain.signed.Key` for the texts that it has fetched."""

    def __init__(self, settings: SignerSettings) -> None:
        """Raises InvalidInput."""
        self.settings: Final = settings
        self.address: Final = Recipient(parse_data(settings.address, size=RECIPIENT_BYTES))
        self.trouble = ""
        """Why the last request has failed; "" if it hasn't."""
        self._signed: Final[Cache[str, bytes]] = Cache(SIGNATURES_KEPT_MAX)
        self._client: SourceClient | None = None
        self._requests: Final[dict[str, asyncio.Task[bytes]]] = {}

    def __call__(self, text: str) -> bytes:
        if (signature := self._signed.get(text)) is None:
            raise NotSignedYet(self, text)
        return signature

    async def fetch(self, text: str) -> bytes:
        """Request the signature of `text`, and cache it. Concurrent requests for one text are merged. Raises
        Unavailable."""
        if (task := self._requests.get(text)) is None:
            if len(self._requests) >= REQUESTS_MAX:
                raise Unavailable("too many requests wait for the remote signer")
            task = self._requests[text] = asyncio.create_task(self._request_signature(text))
            task.add_done_callback(lambda done: self._forget(text, done))
        return await asyncio.shield(task)

    async def close(self) -> None:
        """Close the connections. The next request reads the certificates again."""
        client, self._client = self._client, None
        if client is not None:
            await client.close()

    def _forget(self, text: str, done: asyncio.Task[bytes]) -> None:
        del self._requests[text]
        if not done.cancelled():
            done.exception()  # asyncio complains about an error that nobody has looked at

    async def _request_signature(self, text: str) -> bytes:
        """Call `eth_sign` for `text`, verify the signature, and update `trouble`. Raises Unavailable."""
        try:
            self._client = self._client or SourceClient(self.settings.url, self._tls())
            async with asyncio.timeout(SIGNER_TIMEOUT_MS / 1000):
                answer = await self._client.call(
                    str, "eth_sign", data(self.address), data(text.encode())
                )
            signature = with_usual_parity(parse_data(answer))
            if signer_of_text(text, signature) != self.address:
                raise InvalidInput("it has signed with another key, or another message")
        except (QuarkparsecError, TimeoutError) as error:
            await self.close()
            reason = (
                "it doesn't answer in time"
                if isinstance(error, TimeoutError)
                else str(error).partition("; ")[0]
            )
            name = shown_url(self.settings.url)
            self.trouble = (
                f"the signer {name} gives no signature of {data(self.address)}: {reason}"
            )
            raise Unavailable(self.trouble) from error
        self.trouble = ""
        self._signed.put(text, signature)
        return signature

    def _tls(self) -> ssl.SSLContext:
        """Build the TLS context from the signer's settings. Raises InvalidInput."""
        settings, path = self.settings, self.settings.root_ca
        try:
            context = client_context(path)
            if (path := settings.client_cert) is not None:
                # With a password, OpenSSL never asks for one in the terminal.
                load_client_certificate(context, path, settings.client_private_key, password=b"")
        except bounded.UnfitFile as error:
            raise InvalidInput(str(error)) from error
        except OSError as error:
            what = (
                "is no certificate in PEM, or its key doesn't fit"
                if isinstance(error, ssl.SSLError)
                else "or its key can't be read"
            )
            raise InvalidInput(f"{path} {what}") from error
        return context
