"""A call of a spread token runs once, and asks each shard of its new words once, all at the same time."""

import pytest
from msgspec.structs import replace

from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.runners.evm import call
from quarkparsec.shard.blocks.store import BlockStore
from quarkparsec.shard.calls import spread_ahead
from quarkparsec.shard.calls.messages import AskShards, Get, parameters_of
from quarkparsec.shard.calls.small_calls import SmallCalls
from quarkparsec.shard.queries.accounts import ReadWords
from quarkparsec.shard.queries.table import decode_query
from quarkparsec.state import history
from quarkparsec.state.spreading import part_of
from quarkparsec.state.tables import (
    ACCOUNT,
    HEAD_KEY,
    STORAGE,
    encode_epoch,
    storage_key,
)
from quarkparsec.wire.overrides import NO_OVERRIDES, AccountOverride, Overrides
from quarkparsec.wire.queries import BlockEnvironment, EstimateGas, ReadOnlyCall, SimpleCall
from quarkparsec.wire.simulation import PlannedBlock, PlannedCall, Simulate
from tests.runners.assembler import assemble, returning
from tests.shard.calls.cluster_in_memory import (
    GAS,
    ClusterInMemory,
    first_stores,
    genesis_with,
    message,
)
from tests.spies import spy

SHARDS = 8
SENDER, TOKEN = bytes(20), b"t" * 16 + bytes(4)
HOLDERS = [keccak(bytes([number]))[:20].rjust(32, b"\0") for number in range(40)]
LOOK_UP = "CALLDATALOAD 0 MSTORE 64 0 SHA3 SLOAD"
TWO_BALANCES = f"4 {LOOK_UP} 36 {LOOK_UP} ADD {returning(1)}"


def slot_of(holder):
    return keccak(HOLDERS[holder] + bytes(32))


def shards_of(*holders):
    return {part_of(TOKEN, slot_of(holder))[-1] % SHARDS for holder in holders}


def query_of(holder, kind=ReadOnlyCall, epoch=0):
    """Asks about a holder and the next one. Each has a client of its own."""
    asked = message(SENDER, TOKEN, 0, data=b"func" + HOLDERS[holder] + HOLDERS[holder + 1])
    environment = BlockEnvironment(epoch, 1, b"", bytes(32), bytes([epoch]))
    return kind(0, SHARDS, asked, environment, f"client {holder}")


def batch_of(holders, epoch=0):
    first, *others = [query_of(holder, epoch=epoch) for holder in holders]
    calls = [(SimpleCall(SENDER, TOKEN, GAS, other.call.data), 0) for other in others]
    return replace(first, others=calls, client="")


class Token(ClusterInMemory):
    """The balance of each holder is its number, times `factor`."""

    def __init__(self, program=TWO_BALANCES, *, is_spread=True, factor=1):
        storage = {"0x" + slot_of(number).hex(): hex(factor * number) for number in range(1, 40)}
        token = {"code": "0x" + assemble(program).hex(), "storage": storage, "spread": is_spread}
        genesis = genesis_with({TOKEN: token}, SHARDS)
        super().__init__(genesis, first_stores(genesis))
        self.calls, self.messages, self.refusal = SmallCalls(parameters_of(genesis)), [], None

    def small(self, query):
        return self.on_loop(self.calls, query)

    def _reply(self, snapshot, asked):
        if snapshot is not None:
            self.messages.append(type(asked))
        elif self.refusal and isinstance(decode_query(asked.query), ReadWords):
            raise self.refusal
        return super()._reply(snapshot, asked)


def test_a_small_call_runs_once_after_one_round_of_queries(monkeypatch):
    token = Token()
    token.small(query_of(0))
    runs, attempts = (
        spy(monkeypatch, call, "run_outermost"),
        spy(monkeypatch, SmallCalls, "answer"),
    )
    for holder in range(2, 22, 2):
        token.asked = 0
        assert int.from_bytes(token.small(query_of(holder)).output) == 2 * holder + 1
        assert token.asked == len(shards_of(holder, holder + 1) - {0})
    assert len(runs) == 10
    assert len(attempts) <= 20


@pytest.mark.parametrize("kind", [ReadOnlyCall, EstimateGas])
def test_a_sandbox_runs_as_often_as_for_a_plain_token_and_waits_once(kind, monkeypatch):
    plain, spread, seen = Token(is_spread=False), Token(), []
    runs = spy(monkeypatch, call, "run_outermost")
    for token in plain, spread:
        token.request(query_of(0, kind))
        token.messages, token.asked, runs[:] = [], 0, []
        seen.append((token.request(query_of(2, kind)), len(runs)))
    assert seen[0] == seen[1]
    assert (plain.messages, spread.messages) == ([Get, Get], [AskShards])
    assert spread.asked == len(shards_of(2, 3))


def test_a_batch_asks_each_shard_once():
    token = Token()
    token.request(batch_of(range(4)))
    token.messages, token.asked = [], 0
    outcomes = token.request(batch_of(range(5, 39))).outcomes
    assert list(map(int.from_bytes, outcomes)) == list(range(11, 79, 2))
    assert (token.messages, token.asked) == ([AskShards], len(shards_of(*range(5, 40))))


@pytest.mark.parametrize("way", [Token.small, Token.request])
@pytest.mark.parametrize("refusal", [InvalidInput("an earlier release"), Unavailable("away")])
def test_words_that_do_not_come_ahead_are_borrowed(way, refusal):
    token = Token()
    token.refusal = refusal
    outputs = [way(token, query_of(holder)).output for holder in (0, 2, 4)]
    assert list(map(int.from_bytes, outputs)) == [1, 5, 9]


def test_a_function_without_formulas_is_seldom_explained(monkeypatch):
    token = Token(f"4 CALLDATALOAD DUP1 MUL SLOAD {returning(1)}")
    explained = spy(monkeypatch, spread_ahead, "profile_call")
    for holder in range(2 * spread_ahead.MISSES_MAX):
        assert token.small(query_of(holder)).output == bytes(32)
    assert len(explained) == 2


def test_a_call_with_many_unforeseen_words_is_not_small():
    assert Token(" ".join(f"{slot} SLOAD" for slot in range(40))).small(query_of(0)) is None


def test_reads_before_and_after_the_block_that_spreads_a_token_are_interleaved():
    """Block 1 spreads the token and doubles its balances. Its own storage stays, and block 2 clears it."""
    token, later = Token(is_spread=False), Token(factor=2)

    def commit(epoch, store, rows):
        diffs = history.record({key: store.get(key) for key in rows}, epoch)
        store.write(rows | diffs | {HEAD_KEY: encode_epoch(epoch) + bytes(32)}, sync=False)

    def read(epoch, holders):
        right = [((2 * holder + 1) * (2 if epoch else 1)).to_bytes(32) for holder in holders]
        for way in token.small, token.request:
            assert [way(query_of(holder, epoch=epoch)).output for holder in holders] == right
        assert token.request(batch_of(holders, epoch)).outcomes == right

    read(0, range(5))
    for shard_id, store in token.stores.items():
        rows = later.stores[shard_id].scan(b"", b"\xff")
        commit(1, store, {key: row for key, row in rows if key.startswith((ACCOUNT, STORAGE))})
    for first, epoch in enumerate((1, 0, 1, 0)):
        read(epoch, range(2 * first, 2 * first + 5))
    commit(2, token.stores[0], {storage_key(TOKEN, slot_of(number)): None for number in range(40)})
    for first, epoch in enumerate((2, 0, 1, 2)):
        read(epoch, range(4 * first, 4 * first + 5))


@pytest.mark.parametrize("overridden", [TOKEN, part_of(TOKEN, slot_of(2))])
def test_an_override_of_the_token_or_of_a_part_reaches_calls_and_simulations(overridden):
    token, query = Token(), query_of(2)
    overrides = Overrides((AccountOverride(overridden, storage={slot_of(2): (50).to_bytes(32)}),))
    token.request(query)
    assert int.from_bytes(token.request(replace(query, overrides=overrides)).output) == 53
    calls = (PlannedCall(query.call, None, GAS),)
    blocks = PlannedBlock(NO_OVERRIDES, calls), PlannedBlock(overrides, calls)
    parent = BlockStore(token.stores[0]).header(0).encode()
    simulated = token.request(
        Simulate(0, SHARDS, blocks, query.environment, "", parent, b"", False, False)
    )
    assert [int.from_bytes(block.calls[0].output) for block in simulated.blocks] == [5, 53]
