"""An ordering machine whose messages arrive one by one and in order, unless a script holds or repeats one."""

from random import Random
from typing import NamedTuple

from quarkparsec.crypto.keccak import keccak
from quarkparsec.ordering.messages import SealOrder, TransactionRequest
from quarkparsec.ordering.program import Label, NoEffect, Success, Wants
from tests.ordering.any_order import AnyOrder, compare
from tests.ordering.places import Issued
from tests.ordering.random_transactions import digest


class Does(NamedTuple):
    """A program that reads all keys of its label, and writes all of them unless it fails."""

    eager: tuple = ()
    lazy: tuple = ()
    will: tuple = ()
    may: tuple = ()
    fails: bool = False

    def run(self, known):
        reads = (*self.eager, *self.lazy)
        if missing := tuple(key for key in reads if key not in known):
            return Wants(missing)
        word = digest(self, [known[key] for key in reads])
        return (
            NoEffect("it fails")
            if self.fails
            else Success(dict.fromkeys((*self.will, *self.may), word))
        )


class ScriptedOrder(AnyOrder):
    """One run. Nothing in it is random."""

    def __init__(self, kinds, pool=3):
        super().__init__(Random(0), kinds, pool)
        self.repeats, self._candidates, self._sent = 0, {}, []
        self._wanted, self._fields, self._held = None, (), None

    def order(self, *programs):
        """Order these transactions, and deliver all messages that aren't held."""
        some = []
        for name, program in enumerate(programs, len(self._candidates)):
            label = Label(*map(frozenset, program[:4]))
            some.append(Issued(keccak(bytes([name])), b"sender", name, label, program))
        self._candidates |= {each.hash: each for each in some}
        self.under_way += [TransactionRequest(tuple(some)), SealOrder()]
        self.run()

    def hold(self, kind, **fields):
        """Keep back the next message of this type that has these values in its fields."""
        self._wanted, self._fields = kind, fields.items()

    def release(self):
        assert self._held, f"the script waits in vain for {self._wanted}"
        self.under_way.append(self._held)
        self.run()

    def repeat(self, kind):
        """Deliver the first message of this type once more."""
        self.under_way.append(next(each for each in self._sent if isinstance(each, kind)))
        self.run()

    def verdict(self):
        self.send(SealOrder())
        self.run()
        return compare(self, self._candidates)

    def run(self):
        while self.under_way:
            message = self.under_way.pop(0)
            if type(message) is self._wanted and all(
                getattr(message, name) == value for name, value in self._fields
            ):
                self._wanted, self._held = None, message
            else:
                self._sent.append(message)
                self.deliver(message)

    def _stays_whole(self):
        return False
