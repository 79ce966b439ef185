"""The block after the latest one, as far as it is known before the master opens its epoch.

Its number, base fee, seed and rules follow from its parent. Its time is a guess, and it has no transactions, because
only the shards decide which ones they take from their pools. This is the block that the tag `pending` names.
"""

from __future__ import annotations

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.rules import ChainRules
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.types import Epoch, Wei
from quarkparsec.wire.epoch import Round


def rules_after(parent: RootBlock, first_rules: ChainRules) -> ChainRules | None:
    """The rules that the next block will name. A new chain's first block is a true one."""
    return parent.next_rules if parent.number else first_rules.made_true(Epoch(1))


def plan_after(parent: RootBlock, first_rules: ChainRules, timestamp: int) -> EpochPlan:
    """What the master would decide for the next epoch at this time, if no shard had work."""
    plan = plan_epoch(parent, Round(Epoch(parent.number + 1), 0, 0), (), {}, 1_000 * timestamp)
    return plan._replace(rules=rules_after(parent, first_rules))


def block_after(parent: RootBlock, first_rules: ChainRules, timestamp: int) -> RootBlock:
    """The next block, if it were made at this time and stayed empty."""
    return build_root_block(parent, plan_after(parent, first_rules, timestamp), {}, Wei(0))
