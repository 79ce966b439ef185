"""A root chain of empty blocks, without any shard."""

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.rules import RuleChange
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.epoch_plan import plan_epoch
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.store import block_batch
from quarkparsec.root.topology import SlavePlace
from quarkparsec.wire.epoch import Round
from tests.chain.genesis_text import text


class IdleChain:
    """Block n has the time of block 0 plus 2n seconds."""

    def __init__(self, count, changes=(), revision=0, **fields):
        """`changes` of rules are recorded by block 1."""
        self.genesis, self.store = parse_genesis(text(**fields)), MemoryStore()
        self.chain = open_root_chain(self.store, self.genesis, (SlavePlace("slave", "here", 1),))
        self.blocks = [self.chain.head()]
        self._revision = revision
        self._changes = tuple(RuleChange(block, **values) for block, values in changes)
        for _ in range(count):
            self.add(self.following())

    def following(self, after_s=2):
        parent = self.blocks[-1]
        plan = plan_epoch(
            parent,
            Round(parent.number + 1, 1, 0),
            (),
            {},
            1_000 * (parent.header.timestamp + after_s),
        )
        first = self.genesis.rules.made_true(1).revised(1, self._revision)
        plan = plan.under(parent.next_rules or first, parent)
        return build_root_block(
            parent, plan, {}, 0, upcoming=None if parent.number else self._changes
        )

    def add(self, block):
        self.blocks.append(block)
        self.store.write(block_batch(block), sync=False)


def prune(store, pruner):
    """Delete all that is due."""
    while batch := pruner.next_batch():
        store.write(batch, sync=False)
