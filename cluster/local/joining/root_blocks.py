"""Snap sync's requests for root blocks. quarkparsec/following/root_download.py decides."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from cluster.following.fetching import fetch, learn_producers
from cluster.following.proving import Prover, Uncertified
from cluster.following.source_client import SourceClient
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.revisions import CERTIFIED_LANDMARKS
from quarkparsec.codec.quantities import quantity
from quarkparsec.errors import QuarkparsecError, Unavailable
from quarkparsec.following.block_proof import BlockProof, Proven
from quarkparsec.following.block_range import BlockRange, check_bodies, range_bytes_max
from quarkparsec.following.root_download import Landmarks, RootDownload, pack_certified
from quarkparsec.following.sources import Request
from quarkparsec.following.tenure_exchange import pack_succession
from quarkparsec.jsonrpc.rpc_error import METHOD_NOT_FOUND, PRUNED_HISTORY, RpcError

SUMMARIES_AT_ONCE: Final = 100
"""A batch of requests for root blocks has about so many shards' summaries."""

UNPROVED: Final = (
    "the sources have pruned under release 0.9.0, so only the producer vouches for the list of contracts and for the "
    "hashes of earlier blocks. The members and the state are proved. Once the producer and the members are upgraded, "
    "`quarkparsec audit` checks the rest"
)


class NothingCertified(Exception):
    """The members of the genesis file have certified no block, so no source has pruned any."""


class RootFetcher:
    """Fetches the root chain from one source at a time. Errors are RpcError, Unavailable and InvalidInput."""

    def __init__(
        self, prover: Prover, download: RootDownload, show: Callable[[int, int], None]
    ) -> None:
        """`show` gets the progress: a block, and the pivot."""
        self._prover, self._download, self._show = prover, download, show
        self._passed_over: Final[set[SourceClient]] = set()

    async def fetch(self, source: SourceClient) -> None:
        """Complete the download. Raises NothingCertified, too."""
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
                f"no source has a certificate, so only the producer vouches for block {proven.block.number}"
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
        """Raise an error the first time that a source can prove less than another might."""
        if source not in self._passed_over:
            self._passed_over.add(source)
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
        """Whether the follower could import a block from this source. Its producer may never have signed it."""
        request, bytes_max = Request(block.number, 1, None, 0), range_bytes_max(block.shard_count)
        try:
            answer = await fetch(source, self._prover.first.genesis, request, b"", bytes_max)
            check_bodies(block, next(iter(BlockRange.unpack(answer.packed, bytes_max).bodies), ()))
        except QuarkparsecError:
            return False
        return True

    async def _page(self, source: SourceClient, certified: RootBlock, wants_parent: bool) -> bytes:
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
        calls = [("qp_getRootBlock", [quantity(each)]) for each in range(first, stop)]
        blocks = [each.value(bytes) for each in await source.batch(calls)] if calls else []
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
