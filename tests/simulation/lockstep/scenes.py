"""A short honest chain. Each scene is one block with a few transactions, and together they use every kind of leg."""

from contextlib import nullcontext
from functools import cache
from unittest.mock import patch

from msgspec.structs import replace

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.creation import PLACEMENT, create2_address, create_address
from quarkparsec.chain.genesis import sum_up
from quarkparsec.chain.rows import row_of
from quarkparsec.root.load.leg_plan import SUMMED_CALLS_MIN, plan_legs
from quarkparsec.runners.lua.machine import PREFIX
from quarkparsec.shard.candidate import Candidate, Stage
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.spreading import part_of
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.simulation.clusters.node import address_of
from tests.simulation.contracts import CHILD, ROUTER, words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.scenery import WALLETS_PER_SHARD, factory_of, genesis_of, ledger_of, relay_of
from tests.simulation.tokens import SOURCE, order
from tests.simulation.wallet import CHAIN_ID, wallets

GAS = 250_000
GOLD = b"\x60" * 16 + bytes(4)
"""A token in Lua."""
TABLE = b"\x5b" * 16 + bytes(4)
"""(slot, word): a spread contract that stores the word."""
ENTRANCE = b"\xe7" * 16 + bytes(4)
"""A router in shard 0."""


def user(shard_id, index=0):
    return wallets(4, WALLETS_PER_SHARD)[shard_id][index]


def _slots_in(shard_id):
    """Slots of TABLE in different parts of a shard."""
    parts = {part_of(TABLE, words(slot)): slot for slot in range(40)}
    return [slot for part, slot in parts.items() if home_key(part) % 4 == shard_id]


def _salts_for(shard_id):
    """Salts with which the factory of shard 1 creates a contract that has its home in a shard."""
    return [salt for salt in range(40) if home_key(_child(salt)) % 4 == shard_id]


def _child(salt):
    return create2_address(factory_of(1), salt, CHILD)


OLD_SLOT, NEW_SLOT, FLEETING_SLOT, SHARED_SLOT, *_ = _slots_in(2)
FUNDED_SALT, TAKEN_SALT, FREE_SALT, PLACED_SALT, ROUTED_SALT, *_ = _salts_for(2)


@cache
def genesis_with(shard_count):
    """A genesis whose blocks keep a distance, so that all shards have reported their work by then."""
    genesis = genesis_of(shard_count, 100, 0, 4, spreads=True, keys=(address_of("A"),))
    funded, taken = _child(FUNDED_SALT), _child(TAKEN_SALT)
    stores = assemble("32 CALLDATALOAD 0 CALLDATALOAD SSTORE")
    more = {
        GOLD: GenesisEntry(0, 1, 0, PREFIX + SOURCE, {}),
        TABLE: GenesisEntry(0, 1, 0, stores, {}, Spread.STORAGE),
        ENTRANCE: GenesisEntry(0, 1, 0, ROUTER, {}),
        funded: GenesisEntry(home_key(funded), 0, 5, b"", {}),
        taken: GenesisEntry(home_key(taken), 0, 5, b"", {words(1): 1}),
    }
    return replace(genesis, alloc=sum_up({**genesis.alloc.entries, **more}))


class Clients:
    """Signs transactions with the next nonces, and gives them the keys that a gateway and the pool's shard would."""

    def __init__(self):
        self._nonces = {}

    def call(self, sender, to, data=b"", value=0, *, key=None, **terms):
        """`key`: the shard key that it is signed for."""
        account = sender.recipient, key
        nonce = self._nonces[account] = self._nonces.get(account, -1) + 1
        terms = {"gas_limit": GAS, **terms}
        terms["chain_id"] = CHAIN_ID if key is None else key_chain_id(CHAIN_ID, key)
        transaction = sender.sign(nonce, to, value, data, **terms)
        runs_at = sender.recipient if to in (None, GOLD, TABLE) else to
        return Candidate(transaction, home_key(runs_at), bool(data))

    def pay(self, sender, to, value=7):
        return self.call(sender, to, value=value, gas_limit=21_000)

    def touch(self, sender, account):
        """A contract in shard 1 calls an account without money."""
        return self.call(sender, relay_of(1), words(account))

    def in_turn(self, sender, to, data):
        return replace(self.call(sender, to, data), stage=Stage.NEEDS_TURN)


def _part(slot):
    return part_of(TABLE, words(slot))


def _scenes(clients):
    call, pay, touch = clients.call, clients.pay, clients.touch
    rich, poor = user(2).recipient, user(3).recipient
    yield (
        "payments",
        [pay(user(3), user(3, 1).recipient), pay(user(3, 1), rich), pay(user(2), poor)],
    )
    far = words(ledger_of(2), poor, 1, 0, rich)
    yield "a batch", [call(user(0, each), relay_of(1), far, 3) for each in (0, 1)]
    yield "a turn", [clients.in_turn(user(1), relay_of(1), far)]
    yield "a first word", [call(user(3), TABLE, words(OLD_SLOT, 1))]
    yield "portable code", [call(user(2), TABLE, words(OLD_SLOT, 1_000))]
    beside = pay(user(3, 1), poor)  # so that a shard after the lender takes part
    yield "a touch of a part", [touch(user(1), _part(OLD_SLOT)), beside]
    store = call(user(2), TABLE, words(NEW_SLOT, 1_000))
    yield "a touch of a new part", [store, touch(user(1), _part(NEW_SLOT))]
    twice = [call(user(each), TABLE, words(SHARED_SLOT, each)) for each in (2, 3)]
    yield "a word of a new part", twice
    fleeting = [call(user(each), TABLE, words(FLEETING_SLOT, 3 - each)) for each in (2, 3)]
    yield "a touch of an empty part", [*fleeting, touch(user(3), _part(FLEETING_SLOT))]
    yield "a mint", [call(user(2), GOLD, order("mint(uint256)", 100))]
    yield ("a row credit", [call(user(2), GOLD, order("transfer(address,uint256)", poor, 30))])
    yield ("rows", [call(user(0), GOLD, order("collect(address[],uint256)", 64, 5, 1, poor))])
    yield "a touch of a row", [touch(user(1), row_of(GOLD, rich, bytes(32)).account)]
    for name, salt in (("funded", FUNDED_SALT), ("taken", TAKEN_SALT), ("free", FREE_SALT)):
        yield f"a {name} address", [call(user(1), factory_of(1), words(salt, 1))]
    creator = next(
        each
        for each in (user(shard_id, 2) for shard_id in range(4))
        if (home_key(create_address(each.recipient, 0)) - home_key(each.recipient)) % 4
    )
    yield "a creation", [call(creator, None, CHILD)]
    permission = user(2, 1).authorize(ledger_of(3), 0)
    to_delegate = words(user(2, 1).recipient, 0, 0)
    yield ("a delegation", [call(user(1), relay_of(1), to_delegate, authorizations=(permission,))])
    named = call(user(1, 1), relay_of(2), far, key=home_key(user(1, 1).recipient))
    yield "a named key", [named]
    for name in ("a call through a router", "a dealt call", "a call on a reference"):
        yield name, [call(user(3), ENTRANCE, far)]
    yield (
        "a creation off its leg",
        [call(user(3), ENTRANCE, words(factory_of(1), ROUTED_SALT, 1))],
    )
    request = {"listed": (PLACEMENT,), "slots": (words(7),)}
    yield "a requested key", [call(user(1), factory_of(1), words(PLACED_SALT, 1), **request)]


class Scene:
    """One honest block, and the disks of its producer and of a follower before it."""

    def __init__(self, producer, follower, candidates):
        self.genesis, self.candidates = producer.genesis, candidates
        self.producer_disks = {name: disk.snapshot() for name, disk in producer.disks.items()}
        producer.send(candidates)
        last = producer.chain.head_number()  # a turn is asked for in the block before
        assert len(producer.results(last)) == len(candidates)
        if earlier := list(map(producer.block, range(follower.chain.head_number() + 1, last))):
            assert follower.follow(earlier) is None
        self.disks = {name: disk.snapshot() for name, disk in follower.disks.items()}
        self.parent, self.block = follower.chain.head(), producer.block(last)


_DEALT = "a dealt call", "a call on a reference", "a creation off its leg"


def _dealing():
    """Lets the master deal even a single call to a leg in shard 2."""

    def plan(census, participants, _, rotation, __):
        return plan_legs(census, participants, [2], rotation, calls_min=1)

    return patch("quarkparsec.root.epoch_plan.plan_legs", plan)


@patch("quarkparsec.root.load.leg_plan.SUMMED_CALLS_MIN", SUMMED_CALLS_MIN)
def send_all_scenes(producer):
    """Let a new producer with other rules make the scenes' blocks."""
    for name, some in _scenes(Clients()):
        with _dealing() if name in _DEALT else nullcontext():
            producer.send(some)


@cache
@patch("quarkparsec.root.load.leg_plan.SUMMED_CALLS_MIN", SUMMED_CALLS_MIN)
def scenes():
    """All scenes by name. All tests share them, so they ignore the threshold of the test that asks first."""
    genesis = genesis_with(4)
    disks = new_disks(genesis)
    both = Cluster(genesis, disks), Cluster(genesis, disks, follows=True)
    made = {}
    for name, some in _scenes(Clients()):
        with _dealing() if name in _DEALT else nullcontext():
            made[name] = Scene(*both, some)
    return made


NAMES = tuple(name for name, _ in _scenes(Clients()))
