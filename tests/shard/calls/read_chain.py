"""A seeded chain with real blocks, on which every way of reading is compared with a run that caches nothing."""

import random
from collections import Counter
from functools import cache
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.gateway import read_cache
from cluster.gateway.calls import environment_of
from quarkparsec.chain.creation import create2_address
from quarkparsec.development.chain import DevChain
from quarkparsec.development.reading import Reading
from quarkparsec.errors import Rejected, Unavailable
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.topology import SlavePlace
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.shard.calls import (
    execution,
    reconnaissance,
    row_cache,
    simulation,
    small_calls,
    state_reader,
)
from quarkparsec.shard.calls.dispatch import run_query
from quarkparsec.shard.calls.messages import parameters_of
from quarkparsec.shard.calls.row_cache import RowCache
from quarkparsec.shard.calls.state_reader import StateReader
from quarkparsec.shard.queries import shard
from quarkparsec.shard.queries.accounts import Lend, LendMany, ReadWords, info_of
from quarkparsec.shard.queries.table import decode_query
from quarkparsec.state.copies import account_of
from quarkparsec.state.resolving import resolve
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.state.view import StateView
from quarkparsec.types import home_key
from quarkparsec.wire import development as wire
from quarkparsec.wire.overrides import NO_OVERRIDES
from quarkparsec.wire.queries import (
    EstimateGas,
    ListAccesses,
    ReadOnlyCall,
    SimpleCall,
    Submission,
)
from quarkparsec.wire.simulation import PlannedBlock, PlannedCall, Simulate
from quarkparsec.wire.traces import PastBlock, TraceCall, TraceOptions, TraceTransactions
from tests.cluster.steady_loop import run_steadily
from tests.development.disks import Disks
from tests.runners.assembler import assemble, returning
from tests.serializability.violation import require
from tests.shard.calls.cluster_in_memory import GAS, ClusterInMemory, genesis_with, message
from tests.simulation.wallet import Wallet

CLOCK_MS = 2 * 10**12
STEPS = (
    "create",
    "create",
    "spread",
    "write",
    "write",
    "write",
    "upgrade",
    "delegate",
    "pay",
    "split",
    "revert",
)
LIMITS = {
    (row_cache, "KNOWN_ROWS_MAX"): (2, 16),
    (row_cache, "CODE_CACHE_MAX"): (2,),
    (state_reader, "LENT_AT_ONCE_MAX"): (1, 3),
    (state_reader, "PREFETCHED_CODE_BYTES_MAX"): (1,),
    (reconnaissance, "PREFETCHED_ENTRIES_MAX"): (5,),
    (shard, "CHANGED_BLOCKS_MAX"): (0, 1),
    (read_cache, "KNOWN_RESPONSES_MAX"): (2,),
}
"""The tiny values that odd seeds give to some of the limits."""
PRESTATE = TraceOptions("prestateTracer")


def logic(version):
    """Takes a slot and a number, by which it flips the bits there. Returns the new word plus its version."""
    flip = "4 CALLDATALOAD SLOAD 36 CALLDATALOAD XOR DUP1 4 CALLDATALOAD SSTORE"
    return assemble(f"{flip} {version} ADD {returning(1)}")


def lens(count):
    """Takes pairs of an address and a slot. Returns the word, the balance and the code hash of each."""
    looks = (
        f"0 64 MSTORE {at + 32} CALLDATALOAD 4 MSTORE 32 64 36 0 0 {at} CALLDATALOAD GAS CALL POP "
        f"64 MLOAD {at} CALLDATALOAD BALANCE {at} CALLDATALOAD EXTCODEHASH"
        for at in range(4, 64 * count, 64)
    )
    return assemble(f"{' '.join(looks)} {returning(3 * count)}")


def arguments(*words):
    return b"func" + b"".join(
        each.rjust(32, b"\0") if isinstance(each, bytes) else each.to_bytes(32) for each in words
    )


LENS, FACTORY, FIRST, SECOND, WIDE_LENS, PROXY = (b"c" * 19 + bytes([each]) for each in range(6))
CREATION = assemble(f"7 0 SSTORE 0x{logic(0).ljust(32, bytes(1)).hex()} {returning(1)}")
CODES = {
    LENS: lens(1),
    WIDE_LENS: lens(5),
    FACTORY: assemble(f"{len(CREATION)} DUP1 36 0 CALLDATACOPY 4 CALLDATALOAD SWAP1 0 0 CREATE2"),
    FIRST: logic(100),
    SECOND: logic(200),
    PROXY: assemble("68 0 0 CALLDATACOPY 32 0 68 0 9 SLOAD GAS DELEGATECALL 32 0 RETURN"),
}
CHILDREN = [create2_address(FACTORY, salt, CREATION) for salt in range(5)]
USERS = [Wallet(f"reader {each}") for each in range(3)]
WATCHED = [FIRST, PROXY, *CHILDREN, *(each.recipient for each in USERS)]


@cache
def genesis_of(shard_count):
    alloc = {to: {"nonce": "0x1", "code": "0x" + code.hex()} for to, code in CODES.items()}
    alloc[PROXY] |= {"storage": {"0x9": "0x" + FIRST.hex()}, "shard_key": "0x6"}
    alloc[FIRST] |= {"storage": {"0x0": "0x4"}}
    alloc |= {each.recipient: {"balance": hex(10**20)} for each in USERS}
    return genesis_with(alloc, shard_count)


class Uncached:
    """The state after an epoch, straight from the databases. It finds accounts as transactions do."""

    def __init__(self, stores, epoch):
        self._views, self._epoch, self._codes = (
            [StateView(each, epoch) for each in stores],
            epoch,
            {},
        )

    def account(self, recipient):
        copy = self._lent(recipient)
        if account := account_of(copy):
            self._codes[account.code_hash] = copy.code
        return account

    def storage(self, recipient, slot):
        return int.from_bytes(self._lent(recipient, slot).slots[0][1])

    def code(self, code_hash):
        return self._codes[code_hash]

    def _lent(self, recipient, *slots):
        def ask(key):
            lend = Lend(recipient, key, self._epoch, slots, with_code=True)
            return lend.lent_by(self._views[key % len(self._views)])

        return resolve(recipient, home_key(recipient), ask).copy


class ReadChain(ClusterInMemory):
    """A development chain, whose databases are also read by a slave, its sandbox and a gateway."""

    def __init__(self, seed):
        self.dice, self.losses = random.Random(seed), random.Random(f"losses {seed}")
        genesis, disks = genesis_of(self.dice.choice((2, 4))), Disks()
        super().__init__(genesis, {})
        open_root_chain(disks.root, genesis, (SlavePlace("slave-0", "127.0.0.1", 1),))
        disks.committed = lambda sealed: self.blocks.append(sealed.root)
        self.chain, self.parameters = DevChain(genesis, disks, disks), parameters_of(genesis)
        self.blocks = [self.chain.head]
        self.reading = Reading(self.chain, self.start_timer, lambda _: None)
        self.salts = self.dice.sample(range(len(CHILDREN)), len(CHILDREN))
        self.compared = Counter()
        self._start_slave()
        self._start_gateway()

    def play(self):
        """Take all steps in some order, and read after each. Raises Violation."""
        self.read()
        for step in self.dice.sample(STEPS, len(STEPS)):
            getattr(self, step)()
            self.read()

    # --- what happens on the chain

    def create(self, **fields):
        self._send(FACTORY, data=arguments(self.salts.pop()) + CREATION, **fields)

    def spread(self):
        self.create(listed=(SPREAD_ADDRESS,))

    def write(self):
        runnable = [
            each for each in WATCHED if (found := self.account_now(each)) and found.has_code
        ]
        for to in self.dice.sample(runnable, 2):
            self._send(to, data=arguments(0, self.dice.choice((3, 4, 7))))

    def upgrade(self):
        self._send(PROXY, data=arguments(9, FIRST[-1] ^ SECOND[-1]))

    def delegate(self):
        user = self.dice.choice(USERS[1:])
        signed = user.authorize(
            SECOND, self.account_now(user.recipient).nonce, self._genesis.chain_id
        )
        self._send(user.recipient, data=arguments(0, 7), authorizations=(signed,))

    def pay(self):
        self._send(self.dice.choice(CHILDREN), value=5)

    def split(self):
        self.chain.split(2 * self.chain.head.shard_count)
        self.replicas.clear()

    def revert(self):
        """Another block takes the place of one that was read. No slave outlives that, so they start anew."""
        snapshot = self.chain.apply(CLOCK_MS, wire.TakeSnapshot())
        self._send(FIRST, data=arguments(0, 8), value=1)
        self.read()
        self.chain.apply(CLOCK_MS, wire.Rewind(snapshot))
        del self.blocks[self.chain.head.number + 1 :]
        self._start_slave()
        self._send(FIRST, data=arguments(0, 16), value=2)

    def account_now(self, recipient):
        return Uncached(self.chain.databases.stores, self.chain.head.number).account(recipient)

    def _key(self, to):
        return account.shard_key if (account := self.account_now(to)) else home_key(to)

    def _send(self, to, **fields):
        terms = {"gas_limit": 500_000, "fee_cap": 10**10, "chain_id": self._genesis.chain_id}
        signed = USERS[0].sign(self.account_now(USERS[0].recipient).nonce, to, **terms, **fields)
        self.chain.admit(CLOCK_MS, Submission(0, signed.raw, signed.sender, self._key(to), True))

    # --- the ways of reading

    def read(self):
        head, dice = self.chain.head.number, self.dice
        self.replicas[head] = [each.snapshot() for each in self.chain.databases.stores]
        old = max(head - dice.choice((1, 2, 5)), 0)
        for epoch in dice.choice(([head], [head, old, head], [old, head])):
            # Each shard answers from any replica that has reached the block.
            reached = [stores for number, stores in self.replicas.items() if number >= epoch]
            self.stores.update(enumerate(map(dice.choice, zip(*reached, strict=True))))
            for way in dice.sample([self._batch, self._wide, self._small], 3):
                way(epoch)
        self._replay(dice.choice((head, old)))
        query = self._query(head, FIRST, arguments(0))
        self._compare("a development chain", query, self.reading.answer(CLOCK_MS, query))
        run_steadily(self._through_gateway(head))
        run_steadily(self._through_gateway(old))

    def request(self, query):
        """The answer of the sandbox, or its refusal."""
        try:
            return super().request(query)
        except Rejected as error:
            return error

    def _answer_query(self, asked):
        if (
            isinstance(decode_query(asked.query), LendMany | ReadWords)
            and self.losses.random() < 0.2
        ):
            raise Unavailable("what should be fetched ahead is lost")
        return super()._answer_query(asked)

    def _batch(self, epoch):
        others = [
            (SimpleCall(USERS[1].recipient, LENS, GAS, arguments(each, 0)), home_key(LENS))
            for each in WATCHED[2:]
        ]
        query = replace(self._query(epoch, LENS, arguments(FIRST, 0)), others=others)
        self._compare("a batch", query, self.request(query))

    def _wide(self, epoch):
        pairs = [
            word
            for each in self.dice.sample(WATCHED, 5)
            for word in (each, self.dice.randrange(2))
        ]
        query = self._query(epoch, WIDE_LENS, arguments(*pairs))
        place, rest = (query.shard_id, query.shard_count), (query.environment, "")
        blocks = (PlannedBlock(NO_OVERRIDES, (PlannedCall(query.call, None, GAS),)),)
        query = self.dice.choice(
            [
                query,
                EstimateGas(*place, query.call, *rest),
                ListAccesses(*place, query.call, *rest),
                TraceCall(*place, query.call, *rest, NO_OVERRIDES, PRESTATE),
                Simulate(
                    *place, blocks, *rest, self.blocks[epoch].header.encode(), b"", False, False
                ),
            ]
        )
        self._compare(f"a sandbox's {type(query).__name__}", query, self.request(query))

    def _small(self, epoch):
        for to in self.dice.sample(WATCHED, 3):
            shard_id = self._key(to) % len(self.stores)
            query = replace(self._query(epoch, to, arguments(0)), shard_id=shard_id)
            if (answer := self.on_loop(self.small, query)) is not None:
                self._compare("a small call", query, answer)

    def _replay(self, epoch):
        block = self.blocks[epoch]
        if block.header.gas_used:
            past = PastBlock(epoch, block.hash, block.shard_count, 0, (), block.participants)
            for each in block.participants:
                query = TraceTransactions(each, len(self.stores), past, None, PRESTATE, "")
                self._compare("a block's trace", query, self.request(query))

    async def _through_gateway(self, epoch):
        state = Uncached(self.chain.databases.stores, epoch)
        found = [await self.accounts.account_info(each, epoch) for each in WATCHED]
        require(
            found == [info_of(state.account(each)) for each in WATCHED],
            "a gateway's balances differ",
        )
        call = CallMessage(USERS[1].recipient, FIRST, GAS, data=arguments(0))
        output = int.from_bytes(await self.calls.call(call, epoch))
        require(output == state.storage(FIRST, bytes(32)) + 100, "a gateway's output differs")

    def _query(self, epoch, to, data):
        call = message(self.dice.choice(USERS).recipient, to, self._key(to), data=data)
        count = len(self.stores)
        return ReadOnlyCall(
            self.dice.randrange(count), count, call, environment_of(self.blocks[epoch]), ""
        )

    def _compare(self, way, query, answer):
        stores, epoch = self.chain.databases.stores, query.environment.epoch
        nothing = SimpleNamespace(
            get=lambda *_: None, put=lambda *_: None, use_shards=lambda _: None
        )
        nothing.codes = nothing
        with pytest.MonkeyPatch.context() as patch:
            for module in execution, simulation:
                patch.setattr(module, "state_of", lambda *_: Uncached(stores, epoch))
            reader = StateReader(stores[query.shard_id], self.ask, nothing, len(stores), epoch)
            right = run_query(self.parameters, reader, query, lambda: False)
        require(answer == right, f"{way} differs at block {epoch}: {answer}, not {right}")
        self.compared[way] += 1

    def _start_slave(self):
        self.cache, self.small = RowCache(), small_calls.SmallCalls(self.parameters)
        self.replicas = {}
        """Copies of all databases, by the last block that they have."""

    def _start_gateway(self):
        async def request_replica(_shard_id, query, _kind):
            return self._answer_query(query)

        async def locate(recipients):
            return {each: (self._key(each), 0) for each in recipients}

        async def call(request, epoch):
            return self.request(self._query(epoch, request.to, request.data)).output

        router = SimpleNamespace(
            genesis=self._genesis,
            root=SimpleNamespace(head=lambda: self.chain.head),
            slaves=SimpleNamespace(request_replica=request_replica),
            locate=locate,
        )
        self.accounts = read_cache.AccountCache(router, None)
        self.calls = read_cache.CallCache(router, SimpleNamespace(call=call))


def play(seed):
    """Play a chain under the limits of its seed, and return it. Raises Violation."""
    dice = random.Random(f"limits {seed}")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(small_calls, "SKIPPED_CALLS", 0)
        patch.setattr(reconnaissance, "SINGLE_QUERIES_MAX", seed % 3)
        for limit in dice.sample(list(LIMITS), 5 * (seed % 2)):
            patch.setattr(*limit, dice.choice(LIMITS[limit]))
        chain = ReadChain(seed)
        chain.play()
    return chain
