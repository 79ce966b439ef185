"""A shard's database with random blocks, and a plain list of their transactions that searches are compared with."""

import random
from functools import partial
from typing import NamedTuple

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.header import ZERO_HASH
from quarkparsec.chain.legs import NO_LEGS
from quarkparsec.chain.log import TOPICS_MAX, Log, LogFilter, bloom
from quarkparsec.chain.receipt import Receipt
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import keccak
from quarkparsec.primitives.store import MemoryStore, prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.shard.blocks.expiry import ShardPruner
from quarkparsec.shard.index.indexer import Indexer
from quarkparsec.shard.index.searching import search
from quarkparsec.shard.index.steps import finish
from quarkparsec.shard.index.tracing import untraced_blocks
from quarkparsec.state.stored import StateHead
from quarkparsec.state.tables import HEAD_KEY, KEPT_KEY, OLDEST_KEY, encode_epoch
from quarkparsec.wire.queries import FindInvolved, ReadLogs
from tests.chain.blocks import header
from tests.serializability.violation import require

ACCOUNTS = [keccak(b"account %d" % each)[:20] for each in range(24)]
TOPICS = [keccak(b"topic %d" % each) for each in range(12)] + [bytes(12) + ACCOUNTS[0]]


class Sent(NamedTuple):
    raw: bytes
    sender: bytes
    target: bytes
    is_creation: bool
    logs: tuple
    callees: tuple
    runs_code: bool


class Block(NamedTuple):
    number: int
    hash: bytes
    sent: list


def skewed(dice, values):
    """The first values are in most transactions, and the last ones in few."""
    return values[int(len(values) * dice.random() ** 3)]


def random_transaction(dice):
    sender, target = skewed(dice, ACCOUNTS), skewed(dice, ACCOUNTS)
    runs_code, is_creation = dice.random() < 0.7, dice.random() < 0.1
    callees = {skewed(dice, ACCOUNTS) for _ in range(dice.choice((0, 0, 1, 3)) * runs_code)}
    logs = tuple(
        Log(
            dice.choice([target, *sorted(callees)]),
            tuple(skewed(dice, TOPICS) for _ in range(dice.randint(0, TOPICS_MAX))),
            dice.choice((b"", b"\x05", dice.choice(TOPICS), dice.randbytes(300))),
        )
        for _ in range(dice.choice((0, 1, 2, 6)) * runs_code)
    )
    fields = [dice.randbytes(3), b"\x01", b"\x01", b"" if is_creation else target, b"", b"data"]
    return Sent(
        rlp.encode(fields), sender, target, is_creation, logs, tuple(sorted(callees)), runs_code
    )


class History:
    def __init__(self, seed):
        self.dice = random.Random(seed)
        self.store = MemoryStore({HEAD_KEY: StateHead(0, ZERO_HASH).encode()})
        self.indexer = Indexer()
        self.blocks = []
        self.untraced = set()
        self.first = 1
        """The first block that is the shard's own, and isn't pruned."""
        self.oldest_state = 0
        self.write({OLDEST_KEY: encode_epoch(0)})

    @property
    def head(self):
        return self.blocks[-1].number if self.blocks else 0

    def write(self, batch):
        self.store.write(batch, sync=False)

    def keys(self, prefix):
        return [key for key, _ in self.store.scan(prefix, prefix_stop(prefix))]

    # --- what happens to a shard

    def grow(self, count, *, is_old_release=False, skips=(1, 1, 1, 2, 9), sizes=(0, 1, 1, 3, 12)):
        for _ in range(count):
            sent = [random_transaction(self.dice) for _ in range(self.dice.choice(sizes))]
            self.add(self.head + self.dice.choice(skips), sent, is_old_release=is_old_release)

    def add(self, number, sent, *, is_old_release=False):
        logs = [log for each in sent for log in each.logs]
        made = header(
            number=number,
            parent_hash=self.blocks[-1].hash if self.blocks else ZERO_HASH,
            transactions_root=keccak(b"".join(each.raw for each in sent)),
            logs_bloom=bloom(logs),
        )
        entries = tuple(BodyEntry(each.raw, each.sender, 7) for each in sent)
        receipts = [
            Receipt(
                *(0, 1, 10**6, b"", each.logs, 50_000 if each.runs_code else 21_000, 10**9),
                each.target if each.is_creation else None,
            )
            for each in sent
        ]
        self.blocks.append(Block(number, made.hash, sent))
        callees = None if is_old_release else self.callees(number)
        self.write(rows.body_batch(ShardBlock(made, entries, NO_LEGS, 0), receipts, callees))
        self.write({HEAD_KEY: StateHead(number, ZERO_HASH).encode()})
        if is_old_release and any(each.runs_code for each in sent):
            self.untraced.add(number)

    def callees(self, number):
        (block,) = (each for each in self.blocks if each.number == number)
        return {position: each.callees for position, each in enumerate(block.sent)}

    def rewind(self, count=None):
        fixed = sum(each.number <= max(self.first, self.oldest_state) for each in self.blocks)
        count = count or self.dice.choice((1, 1, 2, 10, 50))
        del self.blocks[max(fixed, len(self.blocks) - count) :]
        self.untraced = {each for each in self.untraced if each <= self.head}
        for table in (rows.ENTRY, rows.BLOOM, rows.HEADER):
            later = self.store.scan(rows.epoch_key(table, self.head + 1), prefix_stop(table))
            self.write(rows.deletion_batch(list(later)))
        self.write({HEAD_KEY: StateHead(self.head, ZERO_HASH).encode()})

    def prune(self):
        if later := [each.number for each in self.blocks if each.number >= self.first]:
            self.first = self.dice.choice(later)
            self.oldest_state = max(self.oldest_state, self.first - 1)
            self.write({KEPT_KEY: encode_epoch(self.first)})
            self.write(ShardPruner(self.store).next_batch())

    def forget_states(self):
        self.oldest_state = max([self.oldest_state, *(each.number for each in self.blocks[:-5])])
        self.write({OLDEST_KEY: encode_epoch(self.oldest_state)})

    def split_off(self):
        self.first = self.head + 1
        self.write({rows.BORN: encode_epoch(self.head)})
        self.restart()
        self.grow(1)

    def restart(self):
        self.indexer = Indexer()

    def index(self, batches=10**6):
        for _ in range(batches):
            if not (batch := finish(self.indexer.next_batch(self.store.snapshot()))):
                break
            self.write(batch)

    def index_during_a_rewind(self):
        batch = finish(self.indexer.next_batch(self.store.snapshot()))
        self.rewind()
        self.grow(3)
        self.write(batch)

    def replace_blocks_that_wait_for_a_batch(self):
        self.index()
        self.grow(1, sizes=(2,))
        self.index()
        self.rewind(1)
        self.grow(4)

    def interrupt_indexing(self):
        steps = self.indexer.next_batch(self.store.snapshot())
        for _ in zip(range(self.dice.randrange(40)), steps, strict=False):
            pass

    def trace(self, failures=0.2):
        if numbers := untraced_blocks(self.store)[: self.dice.randint(1, 5)]:
            traced = {
                each: self.callees(each) for each in numbers if self.dice.random() >= failures
            }
            tried = dict.fromkeys(numbers) | traced
            self.write(finish(self.indexer.add_callees(self.store.snapshot(), tried)))
            self.untraced -= set(traced)

    # --- searches, and what they should find

    def random_range(self):
        ends = [self.first, self.head + 1, *(each.number for each in self.blocks)]
        first, last = sorted(max(self.first, self.dice.choice(ends)) for _ in range(2))
        return (self.first, self.head + 1) if self.dice.random() < 0.4 else (first, last)

    def page(self, query):
        return finish(search(self.store, query, lambda: self.dice.random() < 0.1))

    def find_logs(self, first, last, recipients, topics, count_max=None):
        found, place = [], (first, 0)
        while place is not None:
            page = self.page(ReadLogs(0, *place, last, recipients, topics, count_max))
            require(page.next is None or page.next > place, "a page makes no progress")
            found += page.logs
            place = page.next
        return found

    def check_logs(self):
        dice, (first, last) = self.dice, self.random_range()
        recipients = dice.sample(ACCOUNTS, dice.choice((0, 1, 1, 20)))
        topics = [dice.sample(TOPICS, dice.choice((0, 1, 4))) for _ in range(dice.randrange(5))]
        self.compare_logs(first, last, recipients, topics, dice.choice((None, 1, 5)))

    def compare_logs(self, first, last, recipients, topics, count_max=None):
        wanted = LogFilter(
            frozenset(recipients), tuple(frozenset(each) or None for each in topics)
        )
        expected = []
        for block in (each for each in self.blocks if first <= each.number <= last):
            logs = [(at, each, log) for at, each in enumerate(block.sent) for log in each.logs]
            expected += [
                (block.number, position, index, keccak(sent.raw), log)
                for index, (position, sent, log) in enumerate(logs)
                if wanted.matches(log)
            ]
        found = [
            (
                *(row.epoch, row.transaction_index, row.log_index, row.transaction_hash),
                Log(row.recipient, tuple(row.topics), row.data),
            )
            for row in self.find_logs(first, last, recipients, topics, count_max)
        ]
        require(found == expected, "a search for logs differs from a scan")

    def check_accounts(self):
        dice, (first, last) = self.dice, self.random_range()
        groups = [
            dice.sample(ACCOUNTS, dice.choice((1, 3))) for _ in range(dice.choice((0, 1, 1, 2)))
        ]
        is_reversed, with_untraced = dice.random() < 0.5, dice.random() < 0.5
        self.compare_accounts(
            first, last, groups, is_reversed=is_reversed, with_untraced=with_untraced
        )

    def compare_accounts(self, first, last, groups, *, is_reversed=False, with_untraced=True):
        expected, passed_over = [], []
        for block in (each for each in self.blocks if first <= each.number <= last):
            is_untraced = block.number in self.untraced and bool(groups)
            positions = [
                position
                for position, each in enumerate(block.sent)
                if all(set(group) & involved_in(each, is_untraced) for group in groups)
            ]
            is_named = is_untraced and with_untraced and block.number > self.oldest_state
            passed_over += [block.number] * (is_untraced and not is_named)
            expected += [(block.number, positions, is_named)] * bool(positions or is_named)
        found, reported, start = [], [], last if is_reversed else first
        while start is not None:
            ends = (first, start) if is_reversed else (start, last)
            page = self.page(FindInvolved(0, *ends, groups, is_reversed, 7, with_untraced))
            found += [(each.epoch, each.positions, each.is_untraced) for each in page.blocks]
            reported += [page.passed_over] * (page.passed_over is not None)
            start = page.next
        step = -1 if is_reversed else 1
        require(found == expected[::step], "a search for accounts differs from a scan")
        require(
            reported[:1] == passed_over[::step][:1], "an untraced block is passed over in silence"
        )


def involved_in(sent, is_untraced):
    others = [log.recipient for log in sent.logs] if is_untraced else sent.callees
    return {sent.sender, sent.target, *others}


def live(seed):
    """Let random things happen to a shard, and compare random searches after each."""
    history = History(seed)
    events = {
        partial(history.grow, 6): 8,
        partial(history.grow, 6, is_old_release=True): 2,
        partial(history.grow, 1, skips=(2**32 - 3, 2**33)): 0.3,
        history.index: 4,
        partial(history.index, 1): 4,
        history.interrupt_indexing: 1,
        history.index_during_a_rewind: 1,
        history.replace_blocks_that_wait_for_a_batch: 1,
        history.trace: 3,
        history.rewind: 1,
        history.restart: 1,
        history.forget_states: 0.3,
        history.prune: 0.4,
        history.split_off: 0.2,
    }
    for event in history.dice.choices(list(events), list(events.values()), k=50):
        event()
        history.check_logs()
        history.check_accounts()
