"""A page of storage comes from the accounts that had the contract's slots while the block ran."""

from types import SimpleNamespace

import msgspec
import pytest

from cluster.gateway.tracing.remote_storage import RemoteStorage
from quarkparsec.jsonrpc.node import StoragePage
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.spreading import prefix_of
from quarkparsec.wire.traces import StorageWords
from tests.cluster.steady_loop import run_steadily

CONTRACT = b"c" * 20
PLAIN = Account(1, 0, bytes(32), b"h" * 32, 0)
SPREAD = PLAIN._replace(spread=Spread.STORAGE)


@pytest.mark.parametrize(
    ("before", "holders"),
    [(PLAIN, CONTRACT), (SPREAD, prefix_of(CONTRACT)), (None, prefix_of(CONTRACT))],
    ids=["spread by the block", "spread before", "created by the block"],
)
def test_a_contract_that_is_spread_after_the_block(before, holders):
    order, asked = SimpleNamespace(place=lambda _: (0, 0)), set()
    parent, block = (
        SimpleNamespace(number=number, hash=b"", shard_count=1, order=order) for number in (0, 1)
    )

    async def read_account(query):
        account = SPREAD if query.epoch else before
        return msgspec.msgpack.encode(account and account.encode())

    async def request_replica(_shard_id, query, _kind):
        asked.add(query.holders)
        return StorageWords([])

    router = SimpleNamespace(
        request=read_account,
        settled=lambda attempt: attempt(),
        root=SimpleNamespace(head=lambda: block),
        slaves=SimpleNamespace(request_replica=request_replica),
    )
    run_steadily(RemoteStorage(router).words(parent, block, StoragePage(CONTRACT, 0, b"", 1, "")))
    assert asked == {holders}
