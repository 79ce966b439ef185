"""An operator who changes the rules of a simulated chain, whatever else happens at the time.

The chain may begin as one of an older release. Then it has to switch to the latest rules first.
"""

from contextlib import suppress
from random import Random

from quarkparsec.chain.rules import RuleChange
from quarkparsec.errors import Rejected
from quarkparsec.root.states import AllUpgraded
from quarkparsec.root.store import term_batch
from quarkparsec.types import RECIPIENT_BYTES
from quarkparsec.versions import FIRST_MARK, FORMAT_ROW, TRUE_BLOCKS_MARK
from tests.simulation.scenery import GAS_LIMIT

CHANGES = 3
"""Changes of the rules that must have been recorded before a run is over."""


class RuleChanger:
    """The changes of one run."""

    def __init__(self, world, seed, is_allowed):
        """If it is allowed to, it acts with every third seed."""
        self._world = world
        self._random = random = Random(f"rules {seed}")
        self._wanted = CHANGES if is_allowed and seed % 3 == 0 else 0
        is_old = self._wanted > 0 and random.random() < 0.5
        self._interval_ms = random.choice((20, 200, 1_000))
        mark = random.choice((FIRST_MARK, TRUE_BLOCKS_MARK))
        self._old_mark = mark if is_old else world.old_mark

    def first_disk(self, store):
        """A new root chain, or one that a master of an older release has run."""
        store = store.snapshot()
        if self._old_mark is not None:
            store.write(term_batch(1) | {FORMAT_ROW: self._old_mark}, sync=True)
        return store

    def load(self):
        """Schedule the first request."""
        if self._wanted:
            self._world.at(self._world.now_ms + self._random.randint(1, 1_500), self._ask)

    @property
    def is_done(self):
        roots = self._world.checker.roots
        return len({change for root in roots for change in root.upcoming}) >= self._wanted

    @property
    def _contracts(self):
        """The last ones that transactions have created. Most live away from their homes.

        Not those whose balance a ledger is asked to record, in the last word of a call: the coinbase gets its tips at
        the end of an epoch, and on a plain chain after each transaction.
        """
        world = self._world
        watched = {each.data[-RECIPIENT_BYTES:] for each in world.clients.transactions}
        summaries = [each for root in world.checker.roots for each in root.summaries]
        created = [one.recipient for each in summaries for one in each.created]
        return [each for each in created if each not in watched][-3:]

    def _ask(self):
        world = self._world
        if self.is_done:
            return
        world.at(world.now_ms + self._interval_ms, self._ask)
        with suppress(Rejected):
            world.master.do(self._change)

    def _change(self, machine):
        if not machine.is_upgraded:
            return machine.step(self._world.now_ms, AllUpgraded()) if machine.head.number else []
        random = self._random
        block = random.choice((0, 0, machine.head.number + random.randint(1, 6)))
        values = {
            "gas_limit": random.randint(GAS_LIMIT, 3 * GAS_LIMIT),
            "coinbase": random.choice([b"\xc1" * 16 + random.randbytes(4), *self._contracts]),
            "fork": "osaka",
        }
        chosen = random.sample(sorted(values), random.randint(1, 2))
        change = RuleChange(block, **{name: values[name] for name in chosen})
        return machine.change_rules(self._world.now_ms, change)
