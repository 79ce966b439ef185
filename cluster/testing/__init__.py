"""A development chain for Python's tests: in this process, in memory, on a free port.

    from cluster.testing import start_chain

    with start_chain(shards=4) as chain:
        w3 = Web3(HTTPProvider(chain.url))

With pytest, the fixture `quarkparsec_chain` is such a chain. docs/how-to/dev-chain.md has more.
"""

from __future__ import (
    annotations,  # or `inspect.signature` would fail on the names that only mypy imports
)

import gc
import json
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from quarkparsec.codec.json_text import read_typed_json

if TYPE_CHECKING:  # `start_chain` imports it, while no garbage is collected
    from cluster.testing.thread import ChainThread

__all__ = ["Account", "Chain", "RequestFailed", "start_chain"]


class Account(NamedTuple):
    """A development account. Its key is public."""

    address: str
    """The account's address, with its checksum."""
    key: str


class RequestFailed(Exception):
    """The error in a JSON-RPC answer."""

    def __init__(self, code: int, message: str, data: Any = None) -> None:
        super().__init__(message)
        self.code, self.message, self.data = code, message, data


class Chain:
    """A running chain."""

    def __init__(self, thread: ChainThread) -> None:
        self._thread: Final = thread
        self.url: Final = f"http://127.0.0.1:{thread.port}"
        self.websocket_url: Final = f"ws://127.0.0.1:{thread.port}"
        self.chain_id: Final[int] = thread.chain_id
        self.accounts: Final = tuple(Account(*account) for account in thread.accounts)
        """The ten funded accounts, for which the node signs."""

    def request(self, method: str, *params: Any) -> Any:
        """Call a JSON-RPC `method`, such as `evm_mine`, and return its result. Raises RequestFailed."""
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        with closing(HTTPConnection("127.0.0.1", self._thread.port)) as connection:
            connection.request("POST", "/", body, {"Content-Type": "application/json"})
            answer = read_typed_json(connection.getresponse().read(), dict[str, Any])
        if "error" in answer:
            raise RequestFailed(**answer["error"])
        return answer["result"]

    @contextmanager
    def isolated(self) -> Iterator[Chain]:
        """Revert everything at the end of the context: blocks, accounts, pending transactions, time and settings.

        Raises `quarkparsec.errors.Rejected` if the chain was meanwhile reverted to an earlier point, unless it was
        new when the context began.
        """
        with self._thread.snapshot():
            yield self


@contextmanager
def start_chain(
    *, shards: int | None = None, genesis: str | Path | None = None
) -> Iterator[Chain]:
    """Run a chain while the context lasts. Raises `quarkparsec.errors.InvalidInput`.

    `genesis` is a genesis file of any known format, by default the included devnet. `shards` replaces its number of
    shards.
    """
    # The first start imports the EVM. That leaves no garbage, and looking for some would take a sixth of the time.
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        from cluster.testing.thread import ChainThread

        thread = ChainThread(shards, None if genesis is None else Path(genesis))
    finally:
        if was_collecting:
            gc.enable()
    with closing(thread):
        yield Chain(thread)
