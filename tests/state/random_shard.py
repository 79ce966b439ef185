"""A shard state that changes at random."""

import random

from msgspec import msgpack

from quarkparsec.state.proof import prove
from quarkparsec.state.saved_tries import SENTINELS, is_bucket_key
from quarkparsec.state.stored import read_head
from quarkparsec.state.tables import GENERATION
from tests.state.model import ModelEntry, fresh_store
from tests.state.opening import open_state, rows, working_on
from tests.state.words import CODES, OTHER_KEY, at_home, slot

TWINS = at_home(1), at_home(2)
"""Two contracts that begin with the same storage, and so with the same nodes."""
SLOTS = [slot(each) for each in range(1, 6)]
WORDS = {slot(number): 2**200 + number for number in range(1, 30)}


def saved_rows(store, table):
    return [row for row in rows(store, table) if row[0] not in SENTINELS]


def saved_forms(store):
    """The nodes and deltas of all generations."""
    return [
        form
        for key, row in saved_rows(store, GENERATION)
        for form in (msgpack.decode(row).values() if is_bucket_key(key) else [row])
    ]


class Shard:
    def __init__(self, seed, words=0):
        """`words`: further slots, which make the branches of the storage tries full."""
        storage = WORDS | {slot(100 + number): 1 for number in range(words)}
        self.dice = random.Random(seed)
        self.store = fresh_store(
            {each: ModelEntry(OTHER_KEY, 1, 0, CODES[0], storage) for each in TWINS}
        )
        self.proofs, self.makes_deltas, self.has_generations = {}, True, True
        self.restart()

    def restart(self):
        self.state = open_state(self.store, archive=True)

    def proofs_at(self, then):
        return [prove(self.store, each, SLOTS, then) for each in (*TWINS, at_home(3), at_home(40))]

    def sealed(self, changes):
        dice, working = self.dice, working_on(self.state)
        working.journal.begin_transaction(OTHER_KEY)
        for _ in range(changes):
            working.journal.add_balance(at_home(dice.randrange(3, 60)), 1)
            word = dice.choice((0, 7, 2**200 + 1))
            working.journal.set_storage(dice.choice(TWINS), slot(dice.randrange(1, 40)), word)
        working.journal.end_transaction()
        return self.state.seal(
            working,
            self.state.head + dice.choice((1, 1, 5)),
            makes_deltas=self.makes_deltas,
            has_generations=self.has_generations,
        )

    def commit(self, changes=None):
        sealed = self.sealed(changes or self.dice.choice((1, 1, 3, 8, 40)))
        before = read_head(self.store)
        self.proofs[before] = self.proofs[before._replace(epoch=sealed.epoch - 1)] = (
            self.proofs_at(None)
        )
        self.store.write(sealed.batch, sync=False)
        self.state.commit(sealed)

    def abort(self):
        self.sealed(40)

    def rewind(self):
        if self.proofs:
            then = self.dice.choice(sorted(self.proofs)[-8:])
            self.store.write(self.state.rewind(then), sync=False)
            self.state.rewound()
            self.proofs = {each: known for each, known in self.proofs.items() if each < then}
