"""The master sends its filter of the directory only once that has every contract."""

import asyncio

import pytest

from cluster.master import contract_filter_cache
from cluster.master.contract_filter_cache import ContractFilterCache
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.crypto.keccak import keccak
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root import contract_filter
from quarkparsec.root.contract_filter import ContractFilter
from quarkparsec.root.directory import Directory
from quarkparsec.types import Address, Recipient, ShardKey
from quarkparsec.wire.queries import Nothing
from tests.chain.blocks import root_block, summary
from tests.chain.genesis_text import text
from tests.cluster.steady_loop import run_steadily


def test_a_filter_grows_with_the_directory_and_misses_no_block_meanwhile(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(contract_filter, "FILTER_BYTES_MIN", 64)
    monkeypatch.setattr(contract_filter_cache, "SLICE_CONTRACTS", 20)
    store, contracts = MemoryStore(), list[Recipient]()
    directory = Directory(store, parse_genesis(text()))
    keeper = ContractFilterCache(directory)

    def create(count: int) -> None:
        new = [Recipient(keccak(b"%d" % (len(contracts) + each))[:20]) for each in range(count)]
        contracts.extend(new)
        created = (Address(each, ShardKey(1)) for each in new)
        block = root_block(directory.head() + 1, summary(0, *created), summary(1))
        store.write(directory.take(block), sync=False)
        keeper.take(block)

    async def scene() -> None:
        for count, size_bytes in (100, 512), (300, 4_096):
            create(count)
            assert isinstance(keeper.answer(), Nothing)
            create(10)
            while isinstance(answer := keeper.answer(), Nothing):  # noqa: ASYNC110 - it tells nobody
                await asyncio.sleep(0.005)
            assert (answer.epoch, len(answer.bits)) == (directory.head(), size_bytes)
            assert all(map(ContractFilter.of(answer).may_have, contracts))

    run_steadily(scene())
