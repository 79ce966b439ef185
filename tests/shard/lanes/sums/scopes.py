"""Small scopes: three calls from three shards, in all legs, with every kind of wrong guess."""

from itertools import product
from random import Random

from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.runners.patterns.pattern import Pattern
from quarkparsec.shard.lanes.sums import lane
from quarkparsec.state.account import Account, Spread
from quarkparsec.types import WORD_MAX
from tests.shard.four_shards import SHARDS
from tests.shard.lanes.sums import dapps
from tests.shard.lanes.sums.dapps import ACCOUNTS, ROBOT, SPREAD_ROBOT, USERS, Do, robot
from tests.shard.lanes.sums.summing_shards import SummingShards, legs_at
from tests.simulation.contracts import words

SENDERS = [USERS[each][0] for each in range(3)]
_PAYEE = SENDERS[1].recipient

MENU = {
    "pay": dapps.transfer(_PAYEE, 600, dapps.SPREAD_TOKEN),
    "spend": dapps.transfer(SENDERS[0].recipient, 1_200, dapps.SPREAD_TOKEN),
    "swap": dapps.swap(1_000),
    "follow": robot((Do.FOLLOW, 1, 1), (Do.ADD, 1, 1), at=SPREAD_ROBOT),
    "drain": robot((Do.PAY, _PAYEE, 60), (Do.BALANCE, _PAYEE), (Do.CODE_SIZE, dapps.NOBODY)),
}
"""`spend` only succeeds after `pay`, and `drain` only once. The amounts of `swap` and the keys of `follow` depend on
the earlier calls. A payment to oneself may write a zero to a missing part, which is barred."""

CASES = [*product(product(MENU, repeat=3), product(range(3), repeat=3))]
"""What each sender calls, and in which leg."""

_SURPLUS = [*ACCOUNTS, *[at + words(1) for at in (ROBOT, SPREAD_ROBOT, dapps.AWAY_ROBOT, _PAYEE)]]

PROMISES = {
    "amounts too high": lambda it: {key: it[key] + 1 for key in it},
    "opposite amounts": lambda it: {key: -it[key] for key in it},
    "no amounts": lambda it: dict.fromkeys(it, 0),
    "amounts that overflow": lambda it: dict.fromkeys([*it, _PAYEE], WORD_MAX),
    "no keys": lambda _: {},
    "missing keys": lambda it: dict(sorted(it.items())[::2]),
    "wrong keys": lambda it: {key[:-1] + bytes([key[-1] ^ 1]): it[key] for key in it},
    "surplus keys": lambda it: dict.fromkeys(_SURPLUS, 3) | it,
}
"""What becomes of each prediction."""

CONTRACTS = {
    "contracts with other codes": lambda it: it._replace(code=b"\0"),
    "contracts in other shards": lambda it: it._replace(shard_key=it.shard_key + 1),
    "contracts spread otherwise": lambda it: it._replace(
        spread=Spread.NOTHING if it.spread else Spread.STORAGE
    ),
}
"""What two shards remember of an aborted round."""

LIMITS = {"2 exchanges": (9, 2), "3 exchanges": (9, 3), "closing at once": (1, 9)}
LIMITS["closing and ending soon"] = 2, 3

GUESSES = ["usual", "nothing known", "stale words", "users with code"]
GUESSES += [*PROMISES, *CONTRACTS, *LIMITS]


class _AnyWord(dict):
    def get(self, key, _=None):
        return (1, 2, WORD_MAX)[key[-1] % 3]

    def put_all(self, _words):
        """Learn nothing."""


class Scope:
    """Shards that know the menu's functions, and guess wrong in one way."""

    def __init__(self, guess, monkeypatch):
        self._guess, self._shards = guess, SummingShards()
        for call in MENU.values():
            self._shards.play(*[(each, call) for each in SENDERS])
        if guess in PROMISES:
            promise, on_words, falsify = Pattern.promise, Pattern.promise_on_words, PROMISES[guess]
            monkeypatch.setattr(Pattern, "promise", lambda *a: [*map(falsify, promise(*a))])
            monkeypatch.setattr(Pattern, "promise_on_words", lambda *a: falsify(on_words(*a)))
            monkeypatch.setattr(
                Pattern, "judge", lambda *_: None
            )  # or wrong promises would soon end
        if guess in LIMITS:
            monkeypatch.setattr(lane, "OPEN_EXCHANGES", LIMITS[guess][0])
            monkeypatch.setattr(lane, "EXCHANGES_MAX", LIMITS[guess][1])

    def play(self, number):
        """Run a case on the first state."""
        (names, legs), guess = CASES[number], self._guess
        shards = SummingShards() if guess == "nothing known" else self._shards
        shards.rewind()
        for each in SHARDS:
            shards.caches[each].misfits.clear()
            if guess == "stale words":
                shards.caches[each].recent_words = _AnyWord()
        for shard_id, (at, entry) in product((0, 2), self._stale_contracts().items()):
            code_hash = keccak(entry.code)
            account = Account(1, 0, EMPTY_TRIE_ROOT, code_hash, entry.shard_key, entry.spread)
            shards.caches[shard_id].stale.remember_contract(at, account, entry.code)
        intents = zip(SENDERS, map(MENU.get, names), strict=True)
        try:
            return shards.play(*intents, plan=legs_at(*legs), random=Random(number))
        except Exception as error:
            error.add_note(f"case {number}: {names} in the legs {legs}")
            raise

    def _stale_contracts(self):
        if self._guess == "users with code":
            return dict.fromkeys([dapps.NOBODY, _PAYEE], ACCOUNTS[ROBOT])
        falsify = CONTRACTS.get(self._guess)
        return {at: falsify(ACCOUNTS[at]) for at, _ in MENU.values()} if falsify else {}


def sample(seed, size):
    """The numbers of some cases, or of all."""
    return Random(seed).sample(range(len(CASES)), min(size, len(CASES)))
