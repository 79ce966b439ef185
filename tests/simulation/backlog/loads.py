"""The loads: contracts in all shards, and transactions of users who each send only one."""

from functools import cache
from random import Random
from typing import NamedTuple

from msgspec.structs import replace

from quarkparsec.chain.genesis import sum_up
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.simulation.contracts import ROUTER, labelled, words
from tests.simulation.scenery import genesis_of
from tests.simulation.wallet import TIP, wallets

SHARD_COUNT = 8
USERS = 2_400
"""In each shard."""
GAS_LIMIT = 4_000_000
"""An eighth of the usual one, because a call takes eight times as long here (`world`)."""
CALL_GAS = 90_000

TOKEN = assemble("ORIGIN 0 MSTORE 1 32 MSTORE 64 0 SHA3 DUP1 SLOAD 1 ADD SWAP1 SSTORE")
"""Adds to the sender's balance."""
MARKET = assemble("0 SLOAD DUP1 10 SHR 1000 ADD ADD 0 SSTORE 0 0 0 0 0 0 CALLDATALOAD GAS CALL")
"""(token): changes its reserves by an amount that depends on them, and calls the token."""

COIN = assemble("0 CALLDATALOAD 0 MSTORE 1 32 MSTORE 64 0 SHA3 DUP1 SLOAD 1 ADD SWAP1 SSTORE")
"""(payee): adds to the payee's balance."""
COLLECTION = assemble("0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE 1 32 MSTORE ORIGIN 64 0 SHA3 SSTORE")
"""Gives the next id to the sender."""

_random = Random(0)
ENTRANCE, SPREAD_TOKEN = _random.randbytes(20), _random.randbytes(20)
PAIRS = [(_random.randbytes(20), _random.randbytes(20)) for _ in range(2 * SHARD_COUNT)]
"""Markets and their tokens. The markets are dealt out to the shards, so most of them live away from home."""
PLAIN_COIN, SPREAD_COLLECTION, *SHOPS = (_random.randbytes(20) for _ in range(7))
CHILDREN = [_random.randbytes(20) for _ in PAIRS]
"""Markets that all have the key of their entrance, as those of one factory."""
MAZE = _random.randbytes(20)
_MAZE_CODE = labelled(
    """CALLDATASIZE @walk JUMPI 1 @pay JUMP
    :walk 5000 SLOAD 0 MSTORE 30
    :step 32 0 SHA3 3000 DUP2 MOD SLOAD ADD 0 MSTORE 1 SWAP1 SUB DUP1 @step JUMPI 0 MLOAD 0xffff AND
    :pay 5000 SLOAD ADD 5000 SSTORE"""
)
"""Adds 1 to a total. With data, it adds what it finds at the end of a walk through all shards that begins there."""
REGISTRY = _random.randbytes(20)
_REGISTRY_CODE = labelled(
    """3000 ORIGIN MOD SLOAD @open JUMPI 0 0 REVERT
    :open 1 4 CALLDATALOAD ORIGIN XOR 0 MSTORE 32 0 SHA3 SSTORE"""
)
"""(name): checks a flag and writes an entry. It computes both slots in ways that no pattern has a formula for."""


class Costly(NamedTuple):
    """A generated contract whose calls cost far more time than they pay for, and how it is called.

    A call follows a list through all shards. A link that is only guessed gives itself away, and may then make the run
    use up its gas. An empty call does nothing.
    """

    address: bytes
    steps: int
    burns: bool
    ending: str
    gas_limit: int
    alternates: bool
    """Whether a sender makes an empty call before each costly one."""

    @classmethod
    def draw(cls, seed):
        random = Random(f"costly {seed}")
        ending = _ENDINGS[seed % len(_ENDINGS)]
        gas_limit, alternates = random.choice((490_000, 490_000, 900_000)), random.random() < 0.5
        return cls(
            random.randbytes(20),
            random.randint(5, 30),
            seed % 4 > 0,
            ending,
            gas_limit,
            alternates,
        )

    def entry(self):
        code = labelled(
            f"""CALLDATASIZE @walk JUMPI STOP :walk 0 CALLDATALOAD 0 MSTORE {self.steps}
            :step 3000 32 0 SHA3 MOD DUP1 SLOAD DUP1 0 MLOAD ADD 0 MSTORE SWAP1 7 MUL 1 ADD EQ @known JUMPI
            {"400000 MLOAD" * self.burns} STOP
            :known 1 SWAP1 SUB DUP1 @step JUMPI {self.ending}"""
        )
        links = {words(slot): 7 * slot + 1 for slot in range(3_000)}
        return GenesisEntry(home_key(self.address), 1, 0, code, links, Spread.STORAGE)

    def calls(self, senders, count):
        """`count` calls of the last users of all shards, with the highest tips."""
        random, groups = Random(self.address), wallets(SHARD_COUNT, USERS)
        for number in range(count):
            nonce, sender = divmod(number, senders)
            wallet = groups[sender % SHARD_COUNT][-1 - sender // SHARD_COUNT]
            data = b"" if self.alternates and not nonce % 2 else random.randbytes(32)
            call = wallet.sign(nonce, self.address, 0, data, self.gas_limit, tip=2 * TIP)
            yield Candidate(call, call.origin_key, True)


_ENDINGS = "", "0 0 0 CREATE", f"0 0 4 0 0 0x{MAZE.hex()} GAS CALL"
"""After the walk: nothing; what sums can't express; or a change of the word that the load "total" uses."""
COSTLY = [*map(Costly.draw, range(6))]

LOADS = {
    "pairs": lambda random: (ENTRANCE, words(*random.choice(PAIRS))),
    "one pool": lambda _: (ENTRANCE, words(*PAIRS[0])),
    "spread pairs": lambda random: (ENTRANCE, words(random.choice(PAIRS)[0], SPREAD_TOKEN)),
    "spread token": lambda _: (SPREAD_TOKEN, b""),
    "coin": lambda random: (PLAIN_COIN, words(random.randbytes(20))),
    "shops": lambda random: (PLAIN_COIN, words(_payee(random))),
    "children": lambda random: (ENTRANCE, words(random.choice(CHILDREN), PAIRS[0][1])),
    "spread counter": lambda _: (SPREAD_COLLECTION, b""),
    "computed slots": lambda random: (REGISTRY, b"name" + random.randbytes(32)),
    "total": lambda _: (MAZE, b""),
}
"""Each draws the target and the data of a call."""


def _payee(random):
    return random.choice(SHOPS) if random.random() < 1 / 3 else random.randbytes(20)


@cache
def genesis():
    def contract(at, code, key=None):
        return {at: GenesisEntry(home_key(at) if key is None else key, 1, 0, code, {})}

    # Like any token that is in use, it has holders in all its parts.
    held = {words(each): 1 for each in range(3_000)}
    spread = GenesisEntry(home_key(SPREAD_TOKEN), 1, 0, TOKEN, held, Spread.STORAGE)
    alloc = contract(ENTRANCE, ROUTER) | {SPREAD_TOKEN: spread}
    unguessable = {words(slot): slot + 1 for slot in range(3_000)}
    alloc[MAZE] = GenesisEntry(home_key(MAZE), 1, 0, _MAZE_CODE, unguessable, Spread.STORAGE)
    alloc[REGISTRY] = GenesisEntry(home_key(REGISTRY), 1, 0, _REGISTRY_CODE, held, Spread.STORAGE)
    alloc |= contract(PLAIN_COIN, COIN) | {each.address: each.entry() for each in COSTLY}
    key, held = home_key(SPREAD_COLLECTION), {**held, words(0): 10_000}
    alloc[SPREAD_COLLECTION] = GenesisEntry(key, 1, 0, COLLECTION, held, Spread.STORAGE)
    for each in CHILDREN:
        alloc |= contract(each, MARKET, home_key(ENTRANCE))
    for key, (market, token) in enumerate(PAIRS):
        alloc |= contract(market, MARKET, key) | contract(token, TOKEN)
    for group in wallets(SHARD_COUNT, USERS).values():
        for each in group:
            alloc[each.recipient] = GenesisEntry(home_key(each.recipient), 0, 10**20, b"", {})
    small = genesis_of(SHARD_COUNT, 0, 0, spreads=True)
    return replace(small, gas_limit=GAS_LIMIT, alloc=sum_up(alloc))


def unsettled_calls(count):
    """Calls of one user of shard 0. Each depends on all earlier calls of the load "total", and changes their word."""
    wallet = wallets(SHARD_COUNT, USERS)[0][-1]
    signed = [wallet.sign(nonce, MAZE, 0, b"walk", 2 * CALL_GAS) for nonce in range(count)]
    return [Candidate(call, home_key(MAZE), True) for call in signed]


def calls(load, shard_id):
    """The transactions of a shard's users, as a gateway sends them."""
    random = Random(f"{load} {shard_id}")
    for wallet in wallets(SHARD_COUNT, USERS)[shard_id]:
        to, data = LOADS[load](random)
        yield Candidate(wallet.sign(0, to, 0, data, CALL_GAS), home_key(to), True)
    raise AssertionError("all users have sent their call")
