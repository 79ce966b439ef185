"""page_*: the methods that only the live page uses, for recent blocks and for the sources of contracts.

Anybody may upload sources, because only those that match the metadata hash in the contract's code are accepted
(quarkparsec/jsonrpc/gateway/solidity_metadata.py). They are no part of the chain: a gateway stores them in a folder
under that hash, so they also show for other contracts with the same code.
"""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final

import msgspec
import orjson

from cluster.disk import bounded
from cluster.disk.durable import make_folder, write_file
from cluster.gateway.port.monitors import LiveNode, read_activity
from cluster.limits import (
    HISTORY_GLANCED_BLOCKS,
    HISTORY_PAUSE_MS,
    SOURCE_TEXTS_MAX,
    SOURCES_BYTES_MAX,
    SOURCES_MAX,
)
from cluster.runtime.driver import now_ms
from quarkparsec.codec.json_text import read_json
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_recipient, parse_text
from quarkparsec.jsonrpc.gateway.solidity_metadata import find_sources, metadata_hash
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.shard.queries.accounts import ReadCode
from quarkparsec.types import Recipient

SOURCES_FOLDER: Final = "sources"
"""The folder of contracts' sources, in the data directory. The gateways of one host share it."""


class SourceStore:
    """Contract sources on disk, one file for each metadata hash. Thread-safe."""

    def __init__(self, folder: Path) -> None:
        self._folder: Final = folder
        self._lock: Final = threading.Lock()

    def read(self, digest: bytes) -> Any:
        """Return the stored sources for the metadata hash `digest`, or None if they are missing or damaged."""
        try:
            return read_json(bounded.read_file(self._path(digest), bounded.JSON_TEXT))
        except OSError, ValueError:
            return None

    def add(self, digest: bytes, texts: list[str]) -> None:
        """Store those `texts` that belong to the metadata hash `digest`. Raises Rejected, Unavailable."""
        encoded = msgspec.json.encode(find_sources(digest, texts))
        try:
            with self._lock:
                # Releases before 0.7.0 left the metadata out.
                if "metadata" not in (self.read(digest) or {}):
                    self._write(self._path(digest), encoded)
        except OSError as error:
            raise Unavailable(f"the sources can't be stored: {error.strerror}") from error

    def _write(self, path: Path, encoded: bytes) -> None:
        make_folder(self._folder)
        sizes = [file.stat().st_size for file in self._folder.iterdir()]
        if len(sizes) >= SOURCES_MAX or sum(sizes) + len(encoded) > SOURCES_BYTES_MAX:
            raise Rejected(
                "this gateway has no room for more sources; its operator can delete some"
            )
        write_file(path, encoded)

    def _path(self, digest: bytes) -> Path:
        return self._folder / f"{digest.hex()}.json"


class SharedHistory:
    """Coalesces and throttles reads of recent blocks. A read starts after its callers have asked, so it lacks no
    block.
    """

    def __init__(self, read: Callable[[], Awaitable[object]]) -> None:
        self._read: Final = read
        self._next: asyncio.Task[orjson.Fragment] | None = None
        self._due_ms = 0

    async def get(self) -> orjson.Fragment:
        """Wait for the next read, and return its JSON. Raises its errors."""
        if self._next is None:
            self._next = asyncio.create_task(self._read_when_due())
        return await asyncio.shield(self._next)  # other clients share the read

    async def _read_when_due(self) -> orjson.Fragment:
        await asyncio.sleep((self._due_ms - now_ms()) / 1000)
        self._next, self._due_ms = None, now_ms() + HISTORY_PAUSE_MS
        return orjson.Fragment(orjson.dumps(await self._read()))


def page_methods(cluster: LiveNode, store: SourceStore) -> dict[str, Method]:
    """Create the page_* methods, by name."""
    lock = asyncio.Lock()  # one thread at a time: a master in this process may need the others
    history = SharedHistory(lambda: read_activity(cluster, -1, HISTORY_GLANCED_BLOCKS))

    async def get_sources(node: Node, contract: Recipient) -> Any:
        digest = await _metadata_hash_of(node, contract)
        async with lock:
            return await asyncio.to_thread(store.read, digest)

    async def add_sources(node: Node, contract: Recipient, texts: list[str]) -> None:
        digest = await _metadata_hash_of(node, contract)
        async with lock:
            await asyncio.to_thread(store.add, digest, texts)

    address, texts = Argument("address", parse_recipient), Argument("texts", _parse_texts)
    methods = (
        Method("page_getHistory", lambda _: history.get(), (), Cost.TRACE),
        Method("page_getSources", get_sources, (address,), Cost.SEARCH),
        Method("page_addSources", add_sources, (address, texts), Cost.TRACE),
    )
    return {method.name: method for method in methods}


async def _metadata_hash_of(node: Node, contract: Recipient) -> bytes:
    """Return the metadata hash at the end of the code of `contract`. Raises Rejected if there is none."""
    digest = metadata_hash(await node.request(ReadCode(contract, node.head().number)))
    if digest is None:
        raise Rejected(
            "the code doesn't end with a hash of solc's metadata, so it names no sources"
        )
    return digest


def _parse_texts(value: object) -> list[str]:
    if not isinstance(value, list) or len(value) > SOURCE_TEXTS_MAX:
        raise InvalidInput(f"expected a list of at most {SOURCE_TEXTS_MAX} texts")
    return list(map(parse_text, value))
