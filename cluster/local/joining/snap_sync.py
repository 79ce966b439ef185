"""`--sync snap`: downloads the databases of a new follower before its processes start.

The logic is in `snap_sync.py` and `root_download.py` of quarkparsec/network/. The databases grow in a folder inside
the data directory. While that exists, the next start resumes the download, and nothing else uses the directory.
"""

import asyncio
import shutil
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
from rich.console import Console

from cluster.bus.identity import Identity
from cluster.disk.durable import make_folder, rename, sync_folder, sync_tree
from cluster.disk.leveldb import LevelDBStore, MemoryShare
from cluster.disk.open_files import allow_open_files
from cluster.disk.own_files import delete_all, process_paths
from cluster.disk.shard_folders import shard_folder
from cluster.disk.workspace import ROOT_FOLDER, check_backup_reserve
from cluster.local.directory.distribution import distribute
from cluster.local.joining.progress import SyncProgress
from cluster.network.fetching import fetch, learn_producers
from cluster.network.proving import Contradiction, Prover, Uncertified, fetch_anchor
from cluster.network.source_client import SourceClient
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.revisions import CERTIFIED_LANDMARKS
from quarkparsec.codec.quantities import data, parse_data, quantity
from quarkparsec.errors import (
    DiskFault,
    InvalidInput,
    PrunedHistory,
    QuarkparsecError,
    Unavailable,
)
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, PRUNED_HISTORY, RpcError
from quarkparsec.network.block_proof import BlockProof, Proven
from quarkparsec.network.block_range import BlockRange, check_bodies, range_bytes_max
from quarkparsec.network.root_download import Landmarks, RootDownload, pack_certified
from quarkparsec.network.snap_sync import ShardDownload
from quarkparsec.network.sources import Request
from quarkparsec.network.tenure_exchange import pack_succession
from quarkparsec.root.store import RootStore
from quarkparsec.state.tables import ACCOUNT, STORAGE
from quarkparsec.types import Hash32, ShardId

ROUNDS_MAX: Final = 7
"""How often in a row every source may fail. The pauses between add up to half a minute."""

PIVOTS_MAX: Final = 3
"""How often the download begins with a newer block, because the sources no longer have the state of the last one."""

SHARDS_AT_ONCE: Final = 4

_STEPS: Final = 1_000
"""The steps that one shard has in the progress bar."""

SUMMARIES_AT_ONCE: Final = 100
"""A batch of requests for root blocks has about so many shards' summaries."""

UNPROVED: Final = (
    "the sources have pruned under release 0.9.0, so the list of contracts and the hashes of earlier blocks are "
    "signed only by the producer. The members and the state are proved. "
    "Once the producer and the members are upgraded, "
    "`quarkparsec audit` checks the rest"
)


class _Page(msgspec.Struct):
    rows: bytes
    next: str


def snap_sync(console: Console, identity: Identity, folder: Path) -> None:
    """Download the state into `folder`, move the databases to the processes, and delete `folder`. Raises Rejected,
    Unavailable, DiskFault, OSError."""
    download, complete = folder / "download", folder / "complete"
    if complete.exists():  # some of it has been handed out
        shutil.rmtree(complete)
    for process in (*identity.config.masters, *identity.config.slaves):
        delete_all(process_paths(identity.folder / process.name))
    allow_open_files()
    urls = deque(identity.config.follow or ())
    for left in reversed(range(PIVOTS_MAX)):
        make_folder(download)
        try:
            pivot = asyncio.run(_Download(console, identity, download, urls).run())
            break
        except NothingCertified:
            shutil.rmtree(folder)
            sync_folder(identity.folder)
            console.print(
                "The members have certified no block yet, so this node executes them all"
            )
            return
        except PrunedHistory as error:
            urls.rotate(-1)  # the first one may choose old blocks on purpose
            shutil.rmtree(download)
            if not left:
                raise Unavailable(
                    f"the sources drop their states faster than they can be fetched: {error}"
                ) from error
            console.print(
                f"Restarting from a newer block, because {error}", markup=False, highlight=False
            )
    rename(download, complete)
    distribute(complete, identity.folder, identity.genesis, identity.config)
    sync_tree(identity.folder)
    rename(folder, identity.folder / "finished-sync")
    shutil.rmtree(identity.folder / "finished-sync")
    sync_folder(identity.folder)
    console.print(f"Verified the state after block {pivot:,}", highlight=False)


class _Download:
    """One attempt at snap sync, with one pivot."""

    def __init__(
        self, console: Console, identity: Identity, folder: Path, urls: Iterable[str]
    ) -> None:
        self._console, self._folder, self._genesis = console, folder, identity.genesis
        self._trusted: Final = identity.config.trusted
        self._anchor: Final = identity.config.anchor_hash
        self._sources: Final = list(map(SourceClient, urls))

    async def run(self) -> int:
        """Download the databases, and return the pivot."""
        with ExitStack() as opened:
            root = opened.enter_context(closing(LevelDBStore(self._folder / ROOT_FOLDER)))
            try:
                await self._fetch_root(root)
                chain = RootStore(root)
                count = chain.head().shard_count
                shards = []
                for shard_id in map(ShardId, range(count)):
                    store = opened.enter_context(
                        closing(
                            LevelDBStore(self._folder / shard_folder(shard_id), MemoryShare(count))
                        )
                    )
                    shards.append(ShardDownload(self._genesis, chain, shard_id, store))
                await self._fetch_shards(chain.head_number(), shards)
                return chain.head_number()
            finally:
                # Its threads use the databases.
                await asyncio.get_running_loop().shutdown_default_executor()
                for source in self._sources:
                    await source.close()

    async def _fetch_root(self, store: LevelDBStore) -> None:
        if RootDownload(self._genesis, store).is_done:
            self._console.print(
                f"Resuming the download of the state after block {RootStore(store).head_number():,}",
                highlight=False,
            )
            return
        anchor = await self._fetch_anchor(self._anchor) if self._anchor else None
        download = RootDownload(self._genesis, store, anchor)
        prover = Prover(self._genesis, self._trusted, list(self._sources), self._warn)
        with closing(SyncProgress(self._console, "fetching root blocks")) as progress:
            fetcher = RootFetcher(prover, download, progress.show)
            await self._from_any(fetcher.fetch, download)

    async def _fetch_anchor(self, block_hash: Hash32) -> RootBlock:
        """Fetch the trusted block `block_hash`, with retries, because a source may fail or be behind it. Raises
        Unavailable."""
        fetch = partial(fetch_anchor, self._sources, self._genesis, block_hash, self._trusted)
        for rounds in range(1, ROUNDS_MAX + 1):
            try:
                return await fetch()
            except Unavailable as error:
                await self._pause(rounds, f"{error}. Trying again")
        return await fetch()

    async def _pause(self, rounds: int, warning: str) -> None:
        """Back off exponentially after `rounds` rounds in which all sources failed. Prints `warning` halfway to
        giving up."""
        if rounds == ROUNDS_MAX // 2:
            self._warn(warning)
        await asyncio.sleep(2**rounds / 8)

    def _warn(self, message: str) -> None:
        self._console.print(f"Warning: {message}", markup=False, highlight=False, soft_wrap=True)

    async def _fetch_shards(self, pivot: int, shards: list[ShardDownload]) -> None:
        waiting = iter(shards)

        async def fetch_all(progress: SyncProgress) -> None:
            for shard in waiting:
                await self._from_any(partial(fetch_shard, shard, progress), shard)

        async def fetch_shard(
            shard: ShardDownload, progress: SyncProgress, source: SourceClient
        ) -> None:
            while not shard.is_done:
                check_backup_reserve(self._folder)
                page = await source.call(
                    _Page, "qp_getState", pivot, shard.shard_id, data(shard.start)
                )
                await asyncio.to_thread(shard.take, page.rows, parse_data(page.next))
                progress.show(sum(map(_steps_of, shards)) // len(shards), _STEPS)

        with closing(
            SyncProgress(self._console, "fetching the state, in thousandths")
        ) as progress:
            tasks = [asyncio.create_task(fetch_all(progress)) for _ in range(SHARDS_AT_ONCE)]
            try:
                await asyncio.gather(*tasks)
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)

    async def _from_any(
        self,
        fetch: Callable[[SourceClient], Awaitable[None]],
        download: RootDownload | ShardDownload,
    ) -> None:
        """Run `fetch` against the sources in turn, until one completes `download`. Raises PrunedHistory if none has
        the pivot any more, and Unavailable."""
        rounds, furthest = 0, b""
        while True:
            errors: list[QuarkparsecError] = []
            for source in list(self._sources):
                try:
                    return await _resume(partial(fetch, source), download)
                except Contradiction, DiskFault:
                    raise
                except QuarkparsecError as error:
                    errors.append(error)
                    reason = f"{source.name}: {error}"
                    self._sources.append(self._sources.pop(self._sources.index(source)))
            if any(
                isinstance(failure, RpcError) and failure.code == PRUNED_HISTORY
                for failure in errors
            ):
                raise PrunedHistory(reason)
            if download.start > furthest:
                rounds, furthest = 0, download.start
            if (rounds := rounds + 1) > ROUNDS_MAX:
                raise Unavailable(
                    f"no source serves the state ({reason}); run the same command again to resume"
                )
            await self._pause(rounds, f"no source serves the state yet ({reason})")


async def _resume(
    fetch: Callable[[], Awaitable[None]], download: RootDownload | ShardDownload
) -> None:
    """Run `fetch`. If a partial `download` proves invalid, run it once more, because the bad data may have come from
    another source."""
    if download.start:
        with suppress(InvalidInput):
            return await fetch()
    return await fetch()


def _steps_of(shard: ShardDownload) -> int:
    """Estimate the progress of `shard`, out of _STEPS. Addresses are uniform, and accounts and storage count as half
    of the work each."""
    if shard.is_done:
        return _STEPS
    start = shard.start
    within = int.from_bytes(start[1:3].ljust(2, b"\0"), "big") * _STEPS // 2**17
    if start.startswith(STORAGE):
        return _STEPS // 2 + within
    return within if start[:1] <= ACCOUNT else _STEPS // 2


class NothingCertified(Exception):
    """The members of the genesis file have certified no block, so no source has pruned any."""


class RootFetcher:
    """Fetches the root chain from one source at a time. Errors are RpcError, Unavailable and InvalidInput."""

    def __init__(
        self, prover: Prover, download: RootDownload, show: Callable[[int, int], None]
    ) -> None:
        """`show` gets the progress: a block, and the pivot."""
        self._prover, self._download, self._show = prover, download, show
        self._skipped: Final[set[SourceClient]] = set()

    async def fetch(self, source: SourceClient) -> None:
        """Complete the download of the root chain from `source`. Raises NothingCertified, too."""
        authority, _ = await learn_producers(source, self._prover.first)
        if not authority.has_members:
            await self._fetch_without_members(source)
            return
        try:
            proof, proven = await self._prover.prove(source, None)
        except Uncertified as error:
            self._try_others_first(source, error)
            if authority.introduction is None:
                raise NothingCertified from error
            proof, proven = await self._prover.prove(source, authority.introduction.number)
        if proven.certificate is None:  # the last block without members
            self._try_others_first(source, Uncertified("the members haven't certified any block"))
            await self._fetch_signed(source, proof, proven)
            self._prover.warn(
                f"no source has a certificate, so block {proven.block.number} is signed only by the producer"
            )
            return
        try:
            await self._fetch_certified(source, proof, proven)
        except RpcError as error:
            if error.code != PRUNED_HISTORY:
                raise
            lack = Unavailable(
                "it has pruned, and the members haven't certified its landmarks yet; also --follow the producer"
            )
            if proven.block.revision >= CERTIFIED_LANDMARKS:
                raise lack from error
            self._try_others_first(source, lack)
            await self._fetch_signed(source, proof, proven)
            self._prover.warn(UNPROVED)

    def _try_others_first(self, source: SourceClient, lack: Unavailable) -> None:
        """Raise `lack` the first time that `source` offers only a weaker proof, so that the other sources are tried
        first."""
        if source not in self._skipped:
            self._skipped.add(source)
            raise lack

    async def _fetch_certified(
        self, source: SourceClient, proof: BlockProof, proven: Proven
    ) -> None:
        download, wants_parent = self._download, await self._can_send(source, proven.block)
        while not download.is_done:
            download.take_certified(
                await self._page(source, proven.block, wants_parent), proof, proven
            )
            self._show(download.place[1], proven.block.number)

    async def _can_send(self, source: SourceClient, block: RootBlock) -> bool:
        """Return whether `source` can deliver `block` for import. Its producer may never have signed it."""
        request, bytes_max = Request(block.number, 1, None, 0), range_bytes_max(block.shard_count)
        try:
            answer = await fetch(source, self._prover.first.genesis, request, b"", bytes_max)
            check_bodies(block, next(iter(BlockRange.unpack(answer.packed, bytes_max).bodies), ()))
        except QuarkparsecError:
            return False
        return True

    async def _page(self, source: SourceClient, certified: RootBlock, wants_parent: bool) -> bytes:
        """Fetch the next page of landmarks up to the block `certified`."""
        first = self._download.place[1]
        try:
            return await source.call(
                bytes, "qp_getCertifiedLandmarks", certified.number, first, wants_parent
            )
        except RpcError as error:
            if error.code != METHOD_NOT_FOUND:
                raise
        # Release 0.9.0 can only prove its landmarks by all its root blocks.
        if self._prover.first.genesis.first_block:
            raise RpcError(PRUNED_HISTORY, "the blocks before a migration can't be checked")
        last = max(1, certified.number - wants_parent)
        stop = min(last, first + (SUMMARIES_AT_ONCE - 1) // certified.shard_count) + 1
        calls = [("qp_getRootBlock", [quantity(number)]) for number in range(first, stop)]
        blocks = [reply.value(bytes) for reply in await source.batch(calls)] if calls else []
        return pack_certified(Landmarks(last, first, stop, blocks, []), b"")

    async def _fetch_signed(self, source: SourceClient, proof: BlockProof, pivot: Proven) -> None:
        download = self._download
        while not download.is_done:
            packed = await source.call(
                bytes, "qp_getLandmarks", pivot.block.number, download.place[1]
            )
            download.take_signed(packed, proof, pivot.authority, pivot.block)
            self._show(*reversed(download.place))

    async def _fetch_without_members(self, source: SourceClient) -> None:
        download, highest = self._download, await self._prover.highest()
        while not download.is_done:
            packed = await source.call(bytes, "qp_getLandmarks", *download.place)
            # The pivot may be after a new succession.
            authority, successions = await learn_producers(source, self._prover.first)
            authority.check_is_current(highest)
            proof = BlockProof(list(map(pack_succession, successions)))
            download.take_signed(packed, proof, authority, None)
            self._show(*reversed(download.place))
