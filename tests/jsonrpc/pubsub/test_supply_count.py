"""A census of real databases finds every wei, and notices one too many."""

from dataclasses import replace

import pytest

from quarkparsec.errors import Unavailable
from quarkparsec.jsonrpc.pubsub.supply_count import SupplyCount
from quarkparsec.primitives.store import Store
from quarkparsec.shard.queries.activity import SUMMED_ACCOUNTS_MAX, SumBalances
from quarkparsec.shard.queries.shard import Shard
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.tables import account_key
from quarkparsec.types import Epoch, ShardId, Wei, home_key
from tests.jsonrpc.stub import StubNode
from tests.shard.calls.cluster_in_memory import first_stores, genesis_with
from tests.state.opening import commit, transact
from tests.state.words import SHARD_ID, at_home, away, new_account

OWNERS = [away(1), *map(at_home, range(1, 2 * SUMMED_ACCOUNTS_MAX + 2))]
GENESIS = genesis_with({each: {"balance": hex(2**70)} for each in OWNERS}, 4)
BLOCK = replace(StubNode().head(), supply=Wei(GENESIS.supply + 5), fees_pending=Wei(5))


def counted(stores: dict[ShardId, Store]) -> SupplyCount:
    census = SupplyCount(BLOCK)
    while (query := census.query()) is not None:
        shard_id = query.shard_id
        census.take(query.handle(Shard(GENESIS, shard_id, None, stores[shard_id], 4)))
    return census


def test_one_wei_too_many_is_noticed_but_not_what_a_split_has_left_behind() -> None:
    stores = first_stores(GENESIS)
    for owner, is_exact in ((away(999), True), (at_home(999), False)):
        account = new_account(home_key(owner), Wei(1))
        stores[SHARD_ID].write({account_key(owner): account.encode()}, sync=False)
        assert counted(stores).is_exact == is_exact


def test_accounts_count_as_they_were_even_if_later_blocks_delete_them() -> None:
    stores = first_stores(GENESIS)
    store = stores[SHARD_ID]
    state = ShardState(store, SHARD_ID, GENESIS.hash, history=9, archive=True)
    commit(store, state, transact(state, {at_home(7): 0, at_home(300): 1, at_home(999): 3}), 1)
    assert store.get(account_key(at_home(7))) is None
    census = counted(stores)
    assert census.is_exact
    assert census.view()["accounts"] == len(OWNERS)


def test_only_shards_with_another_state_are_counted_again() -> None:
    earlier, (first, *others) = counted(first_stores(GENESIS)), BLOCK.summaries
    header = first.shard_header()
    for changed, query in (
        (replace(header, number=Epoch(1)), None),
        (replace(header, state_root=header.hash), SumBalances(ShardId(0), Epoch(0), 4, b"")),
    ):
        block = replace(BLOCK, summaries=(first._replace(header=changed.encode()), *others))
        assert SupplyCount(block, earlier).query() == query


def test_a_census_does_not_go_on_after_a_split() -> None:
    shard = Shard(GENESIS, SHARD_ID, None, first_stores(GENESIS)[SHARD_ID], 4)
    with pytest.raises(Unavailable, match="split"):
        SumBalances(SHARD_ID, Epoch(0), 2, b"").handle(shard)
