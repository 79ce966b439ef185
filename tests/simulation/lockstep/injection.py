"""Raises an error at the n-th call of the product's functions, as SQLite's tests let the n-th allocation fail."""

import sys
from functools import cache
from inspect import CO_GENERATOR
from pathlib import Path

import quarkparsec
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.states import Refuted
from quarkparsec.state import journal
from tests.serializability.violation import require
from tests.simulation.contracts import words
from tests.simulation.lockstep.cluster import Cluster, new_disks
from tests.simulation.lockstep.scenes import (
    FREE_SALT,
    GOLD,
    OLD_SLOT,
    TABLE,
    Clients,
    genesis_with,
    user,
)
from tests.simulation.scenery import factory_of, ledger_of, relay_of
from tests.simulation.tokens import order

PRODUCT = str(Path(quarkparsec.__file__).parent)
ERRORS = (MemoryError, RecursionError, KeyError)
"""A lack of memory, a lack of stack, and a bug."""


def _set_field(*arguments):
    """The journal's `setattr` as a call that can fail. Nothing else could interrupt a rollback halfway."""
    setattr(*arguments)


class Injector:
    """Counts the calls within machines. The one with the number `fails_at` raises an error."""

    def __init__(self, fails_at=0):
        self.calls = []
        """The code of each call."""
        self.error = ERRORS[fails_at % len(ERRORS)]("injected")
        self._fails_at = fails_at

    @property
    def has_failed(self):
        return 0 < self._fails_at <= len(self.calls)

    def __call__(self, work):
        if self.has_failed:
            return work()
        before = sys.gettrace()
        journal.setattr = _set_field
        sys.settrace(self._count)
        try:
            return work()
        finally:
            sys.settrace(before)
            vars(journal).pop("setattr", None)

    def _count(self, frame, *_):
        code = frame.f_code
        # A generator is also resumed to be closed, and Python ignores errors there. A disk writes all or nothing.
        is_spared = code.co_flags & CO_GENERATOR or code is MemoryStore._put.__code__
        if (code.co_filename.startswith(PRODUCT) or code is _set_field.__code__) and not is_spared:
            self.calls.append(code)
            if len(self.calls) == self._fails_at:
                raise self.error


@cache
def plays():
    """Transactions for two shards, by name."""
    payee = user(1, 2).recipient
    far = words(ledger_of(0), payee, 1)
    written = {
        "payments": lambda it: [it.pay(user(0), user(2).recipient), it.pay(user(0), payee)],
        "lane 1": lambda it: [it.call(user(0), ledger_of(0), words(user(2).recipient, 1))],
        "ordinary ones": lambda it: [
            *(it.call(user(0), ledger_of(0), words(user(2).recipient, each)) for each in range(3)),
            *(it.pay(user(0), user(2).recipient) for _ in range(2)),
        ],
        "a batch": lambda it: [it.call(user(0, each), relay_of(1), far) for each in (0, 1)],
        "a turn": lambda it: [it.in_turn(user(1), relay_of(1), far)],
        "a creation": lambda it: [it.call(user(1), factory_of(1), words(FREE_SALT, 1))],
        "spread storage": lambda it: [it.call(user(1), TABLE, words(OLD_SLOT, 5))],
        "rows": lambda it: [
            it.call(user(0), GOLD, order("mint(uint256)", 9)),
            it.call(user(0), GOLD, order("transfer(address,uint256)", payee, 3)),
        ],
    }
    return {name: write(Clients()) for name, write in written.items()}


@cache
def _disks():
    return new_disks(genesis_with(2))


def new_cluster(*, follows=False):
    return Cluster(genesis_with(2), _disks(), follows=follows)


def blocks_of(producer):
    return tuple(map(producer.block, range(1, producer.chain.head_number() + 1)))


def included(producer):
    """The transactions in a chain, with whether each has succeeded."""
    numbers = range(1, producer.chain.head_number() + 1)
    return sorted((it.raw, receipt.status) for n in numbers for it, receipt in producer.results(n))


@cache
def _state_after(blocks):
    follower = new_cluster(follows=True)
    refuted = follower.follow(blocks)
    require(not refuted, f"an honest producer signs a false block: {refuted and refuted.reason}")
    return follower.state


def check_chain(producer, candidates):
    """The chain has exactly these transactions, and a follower gets the same state from it."""
    require(producer.state == _state_after(blocks_of(producer)), "the producer's state is false")
    wanted = sorted((each.transaction.raw, 1) for each in candidates)
    require(included(producer) == wanted, "a transaction is lost, or has failed")


def produce(name, injector):
    """Let a producer make the blocks of a play."""
    producer = new_cluster()
    producer.call = injector
    producer.send(plays()[name])
    check_chain(producer, plays()[name])
    _check_logged(producer, injector)
    return producer


@cache
def _honest(name):
    return blocks_of(produce(name, Injector()))


def follow(name, injector):
    """Let a follower import the blocks of a play."""
    blocks, follower = _honest(name), new_cluster(follows=True)
    follower.call = injector
    follower.follow(blocks)
    require(not follower.of_kind(Refuted), "a follower's own fault becomes evidence")
    require(follower.state == _state_after(blocks), "the follower's state is false")
    _check_logged(follower, injector)


def calls_in(role, name):
    """The calls of a run without a fault, once the caches of this process are filled."""
    role(name, Injector())
    role(name, injector := Injector())
    return injector.calls


def _check_logged(cluster, injector):
    causes = [_cause(each) for each in cluster.faults]
    wanted = [injector.error] * injector.has_failed
    if injector.has_failed and injector.calls[-1].co_qualname in ("Bridge.begun", "Bridge.ended"):
        wanted = [
            each for each in causes[:1] if type(each).__name__ == "LuaError"
        ] or wanted  # lupa drops the cause
    require(causes == wanted, f"the log has {cluster.faults} instead of {wanted}")


def _cause(error):
    return error if error.__cause__ is None else _cause(error.__cause__)
