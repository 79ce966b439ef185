"""A development chain and its gateway in a thread of their own, without any file."""

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

import click
import uvloop

from cluster.bus.identity import Identity
from cluster.configuration.cluster_file import (
    ClusterConfig,
    Endpoint,
    GatewayConfig,
    MasterConfig,
    SlaveConfig,
)
from cluster.configuration.genesis_file import DEVNET
from cluster.development.disks import MemoryDisks
from cluster.development.service import ChainService
from cluster.gateway.process import serve
from cluster.limits import THREAD_STACK_BYTES
from cluster.local.directory.chosen_chain import new_chain
from cluster.runtime.engine import start_engine
from quarkparsec.crypto.checksum import with_checksum
from quarkparsec.errors import Rejected, answer_of
from quarkparsec.jsonrpc.methods.development.signing import keys
from quarkparsec.limits import SNAPSHOTS_MAX
from quarkparsec.primitives.progress import untracked
from quarkparsec.types import Recipient
from quarkparsec.wire import development as wire
from quarkparsec.wire.envelope import Message

_HERE: Final = "127.0.0.1"
_GATEWAY: Final = GatewayConfig(
    "gateway-0", _HERE, 0, Endpoint(_HERE, 0), page=False, metrics=False
)
_CONFIG: Final = ClusterConfig(
    "",
    "",
    "",
    [MasterConfig("master-0", _HERE, 0)],
    [SlaveConfig("slave-0", _HERE, 0)],
    [_GATEWAY],
)


class ChainThread:
    """Runs from its creation until it is closed."""

    def __init__(self, shards: int | None, genesis: Path | None) -> None:
        """Start the thread and its chain. Raises InvalidInput."""
        _, parsed = new_chain(genesis or DEVNET, shards, dev=True, track=untracked)
        self.chain_id: Final = parsed.chain_id
        self.accounts: Final = [
            (f"0x{with_checksum(address.hex())}", f"0x{key.hex()}")
            for address, key in keys().items()
        ]
        self._identity: Final = Identity(Path(), _CONFIG, parsed, b"")
        self._listening: Final = Future[int]()
        self._thread: Final = threading.Thread(target=self._run, name="quarkparsec", daemon=True)
        start_engine()
        usual = threading.stack_size(THREAD_STACK_BYTES)
        try:
            self._thread.start()
        finally:
            threading.stack_size(usual)
        self.port: Final = self._listening.result()

    def close(self) -> None:
        self._loop.call_soon_threadsafe(self._stop.set)
        self._thread.join()

    @contextmanager
    def snapshot(self) -> Iterator[None]:
        """Take a snapshot, and revert to it at the end of the context. Raises Rejected if that has become
        impossible."""
        then = self._ask(wire.ReadSettings(), wire.Settings)
        number, was_untouched = self._order(wire.TakeSnapshot()), self._service.is_untouched
        try:
            yield
        finally:
            self._order(wire.SetMining(None, 0))  # or a block might come right after the revert
            if not self._order(wire.Rewind(number)):
                if not was_untouched:
                    raise Rejected(
                        "the chain can't go back to where the isolation began: it was reset, or went back "
                        f"to an earlier snapshot or block, or {SNAPSHOTS_MAX:,} further snapshots were taken"
                    )
                self._order(wire.Restart())
            now = self._ask(wire.ReadSettings(), wire.Settings)
            for address in now.impersonated ^ then.impersonated:
                self._order(wire.Impersonate(Recipient(address), address in then.impersonated))
            self._order(wire.Impersonate(None, then.impersonates_all))
            self._order(wire.SetMining(then.at_once, then.interval_ms))
            self._order(wire.SetGasPriceMin(then.gas_price_min))
            self._order(wire.SetLogging(then.is_logging))

    def _order(self, order: wire.Order) -> int:
        return self._ask(order, wire.CarriedOut).value

    def _ask[Answer](self, message: Message, kind: type[Answer]) -> Answer:
        async def ask() -> Message:
            return self._service.answer("", message)

        answer = asyncio.run_coroutine_threadsafe(ask(), self._loop).result()
        return answer_of("the chain", answer, kind)

    def _run(self) -> None:
        try:
            uvloop.run(self._serve())
        except Exception as error:
            if self._listening.done():
                raise
            self._listening.set_exception(error)

    async def _serve(self) -> None:
        self._loop, self._stop = asyncio.get_running_loop(), asyncio.Event()
        self._service = ChainService(
            self._identity, MemoryDisks(), lambda line: click.echo(f"console.log: {line}")
        )
        with closing(self._service):
            await serve(
                self._identity,
                _GATEWAY,
                self._stop,
                has_admin=False,
                local=self._service,
                on_listening=self._listening.set_result,
            )
