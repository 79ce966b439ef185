"""Honest chains on which a place matters: with accounts under other keys, with `same_key`, and after a split.

Each scene has one transaction. It arrives with the guess of a gateway that knows no contract, so the shards must find
its key.
"""

from functools import cache

from msgspec.structs import replace

from quarkparsec.chain.chain_ids import key_chain_id
from quarkparsec.chain.creation import PLACEMENT, create_address
from quarkparsec.chain.genesis import sum_up
from quarkparsec.shard.candidate import Candidate
from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import home_key
from tests.runners.assembler import assemble
from tests.simulation.contracts import CHILD, DEPLOYER, FACTORY, LEDGER, words
from tests.simulation.lockstep.children import FACTORIES, child_calls
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import GAS, GOLD, Scene, genesis_with, user
from tests.simulation.scenery import factory_of, ledger_of, relay_of
from tests.simulation.tokens import order
from tests.simulation.wallet import CHAIN_ID

MONEY = 10**17
HEIRLOOM = b"\x4e" * 16 + (1).to_bytes(4, "big")
"""(heir): a contract in shard 1 that leaves its money to an account, without reading that one's code."""
SPREAD_FACTORY = b"\x5f" * 16 + (1).to_bytes(4, "big")
AWAY = b"\xa3" * 16 + (3).to_bytes(4, "big")
"""A ledger that lives under key 1, and has its home in shard 3."""
FORWARDER = b"\xf0" * 16 + (1).to_bytes(4, "big")
"""A contract in shard 1 that calls GOLD with its own input."""
FORWARDS = assemble(
    f"CALLDATASIZE 0 0 CALLDATACOPY 0 0 CALLDATASIZE 0 0 {int.from_bytes(GOLD)} GAS CALL"
)
TWICE, DELEGATING = user(2), user(2, 1)
"""Both have a second account under key 3."""
MAKER = next(
    each
    for each in (user(shard_id, 2) for shard_id in range(4))
    if len({1, *(home_key(it) % 4 for it in (each.recipient, create_address(each.recipient, 0)))})
    == 3
)
NO_CODE = create_address(MAKER.recipient, 0)
"""A contract without code. Its key, its home and the ledger that pays it are in three shards."""
ASKS_LEDGER = assemble(
    f"0 0 0 0 0 {int.from_bytes(ledger_of(1)) - 2**100} {2**100} ADD GAS CALL 0 SSTORE 1 0 RETURN"
)
"""Init code that stores whether it can call the ledger of shard 1, and doesn't mention it."""


class _Clients:
    def __init__(self):
        self._nonces = {}

    def call(self, sender, to, data=b"", value=0, *, key=None, guess=None, nonce=None, **terms):
        """`key`: the shard key that it is signed for."""
        terms["chain_id"] = CHAIN_ID if key is None else key_chain_id(CHAIN_ID, key)
        signed = sender.sign(nonce or self._nonce(sender, key), to, value, data, GAS, **terms)
        usual = home_key(sender.recipient if to in (None, DEPLOYER) else to)
        return Candidate(
            signed, next(it for it in (guess, key, usual) if it is not None), bool(data)
        )

    def pay(self, sender, to, to_key, value=MONEY, gas=21_000, *, key=None):
        from_key = home_key(sender.recipient) if key is None else key
        signed = sender.sign_native(self._nonce(sender, key), from_key, to, to_key, value, gas)
        return Candidate(signed, to_key)

    def _nonce(self, sender, key):
        account = sender.recipient, key
        self._nonces[account] = self._nonces.get(account, -1) + 1
        return self._nonces[account]


def _accounts(call, pay):
    twice, delegating = TWICE.recipient, DELEGATING.recipient
    yield "a payment to a key", pay(user(0), twice, 3)
    yield "a payment to a key, with gas to spare", pay(user(0), delegating, 3, gas=GAS)
    yield "a payment between own accounts", pay(TWICE, twice, 3)
    yield "a payment from a key", pay(TWICE, delegating, 3, 5, key=3)
    yield "a user with a second account", call(user(1), ledger_of(1), words(twice, 9))
    others = {"authorizations": (TWICE.authorize(bytes(20), 1, key_chain_id(CHAIN_ID, 3)),)}
    yield (
        "an authority with a second account",
        call(user(1), ledger_of(1), words(twice, 9), **others),
    )
    permission = DELEGATING.authorize(ledger_of(3), 0, key_chain_id(CHAIN_ID, 3))
    yield "a delegation under a key", call(TWICE, delegating, key=3, authorizations=(permission,))
    yield "an heir with a second account", call(user(1), HEIRLOOM, words(delegating))
    permission = TWICE.authorize(ledger_of(3), 1)
    yield (
        "a delegation at home",
        call(user(1), relay_of(1), words(0), authorizations=(permission,)),
    )
    guessed = call(DELEGATING, twice, value=5, key=3, guess=home_key(twice), nonce=1)
    yield "a key of a user who delegates at home", guessed
    yield "a contract without code", call(MAKER, None, b"\0")
    yield "a payment to a contract without code", call(user(1), ledger_of(1), words(NO_CODE, 9))
    yield "a contract under another key", pay(user(0), AWAY, 2, 5, GAS)
    yield "a contract under another key, without gas", pay(user(0), AWAY, 2, 5)
    unaware = min({0, 2, 3} - {home_key(it) % 4 for it in (MAKER.recipient, NO_CODE)})
    yield "a contract without code under another key", pay(user(1), NO_CODE, unaware, 5)
    yield "a first payment within a key's shard", pay(user(0), user(1, 1).recipient, 4, 5)
    yield "portable code under a key", call(TWICE, GOLD, order("mint(uint256)", 9), key=3)


def _creations(call, _):
    listed = {"listed": (user(3).recipient, ledger_of(1), ledger_of(2))}
    yield "a creation", call(user(0), None, ASKS_LEDGER, guess=1)
    yield "a creation with a list", call(user(0), None, ASKS_LEDGER, **listed)
    yield (
        "a creation that requests",
        call(user(0), None, CHILD, listed=(PLACEMENT,), slots=(words(7),)),
    )
    yield "the deployer", call(user(0), DEPLOYER, words(1) + ASKS_LEDGER, guess=1)
    yield "the deployer with a list", call(user(0), DEPLOYER, words(2) + ASKS_LEDGER, **listed)
    mentions = CHILD + words(user(3).recipient, GOLD, ledger_of(2), ledger_of(1))
    yield "a creation with mentions", call(user(0), None, mentions, guess=1)
    yield "the deployer with mentions", call(user(0), DEPLOYER, words(3) + mentions)
    yield "a factory", call(user(0), factory_of(1), words(77, 1))
    yield "a spread factory", call(user(2), SPREAD_FACTORY, words(5, 0))
    yield "a call", call(user(0), relay_of(1), words(ledger_of(1), 0, 0))
    yield "a call away from home", call(user(0), AWAY, words(0))
    yield (
        "a call under a key",
        call(
            user(2, 1), relay_of(1), words(ledger_of(1), 0, 0), key=home_key(user(2, 1).recipient)
        ),
    )


def _credits(call, _):
    def transfer(shard_id):
        return order("transfer(address,uint256)", user(shard_id, 1).recipient, 5)

    yield "a mint", call(user(2), GOLD, order("mint(uint256)", 100))
    yield "a credit for a neighbour", call(user(2), GOLD, transfer(2))
    yield "a credit for another shard", call(user(2), GOLD, transfer(3))
    yield "a mint for a relay", call(user(2), FORWARDER, order("mint(uint256)", 100))
    yield "a credit for the relay's shard", call(user(2), FORWARDER, transfer(1))
    yield "a credit for the sender's shard, through a relay", call(user(2), FORWARDER, transfer(2))


def _halves(call, pay):
    twice = TWICE.recipient
    yield "a nonce", call(TWICE, user(1).recipient, value=1)
    yield "a contract without code", call(MAKER, None, b"\0")
    yield SPLIT, None
    yield "a payment to the other half", pay(user(1), twice, home_key(twice) ^ 2, 1)
    yield "a user with a nonce in the other half", call(user(1), ledger_of(1), words(twice, 9))
    yield "a payment to a contract without code", call(user(1), ledger_of(1), words(NO_CODE, 9))
    yield "a call away from home", call(user(0), AWAY, words(twice, 0, 0, twice))


def _children(call, _):
    yield from child_calls(call)
    yield "a spread factory", call(user(2), SPREAD_FACTORY, words(5, 0))
    yield "the deployer", call(user(0), DEPLOYER, words(1) + CHILD)


SPLIT = "the split"
CHAINS = {
    "keyed accounts": (4, {}, _accounts),
    "any_key": (4, {}, _creations),
    "same_key": (4, {"contract_calls": "same_key"}, _creations),
    "same_key, common": (4, {"contract_calls": "same_key", "contract_key": "common"}, _creations),
    "credits": (4, {}, _credits),
    "a split": (2, {}, _halves),
    "children at home": (4, {"children_at_home": True}, _children),
}


def genesis_for(shard_count, **fields):
    genesis = genesis_with(shard_count)
    more = {
        HEIRLOOM: GenesisEntry(1, 1, 1_000, assemble("0 CALLDATALOAD SELFDESTRUCT"), {}),
        SPREAD_FACTORY: GenesisEntry(1, 1, 0, FACTORY, {}, Spread.STORAGE),
        FORWARDER: GenesisEntry(1, 1, 0, FORWARDS, {}),
        AWAY: GenesisEntry(1, 1, 0, LEDGER, {}),
        **FACTORIES,
    }
    return replace(genesis, alloc=sum_up({**genesis.alloc.entries, **more}), **fields)


def _script(chain):
    clients = _Clients()
    return CHAINS[chain][2](clients.call, clients.pay)


@cache
def scenes_of(chain):
    """A chain's scenes by name."""
    genesis, found = genesis_for(CHAINS[chain][0], **CHAINS[chain][1]), {}
    disks = new_disks(genesis)
    producer, follower = Cluster(genesis, disks), Cluster(genesis, disks, follows=True)
    for name, candidate in _script(chain):
        if name == SPLIT:
            producer.split()
        else:
            found[name] = Scene(producer, follower, [candidate])
    return found


NAMES = [(chain, name) for chain in CHAINS for name, _ in _script(chain) if name != SPLIT]
