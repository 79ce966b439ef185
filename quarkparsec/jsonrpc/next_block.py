"""The block after the latest one, as far as it is known before it is made.

Its number, base fee, seed and rules follow from its parent, unless the user of a development chain has chosen them.
Its time is a guess. On other chains it has no transactions, because only the shards decide which ones they take from
their pools. This is the block that the tag `pending` names.
"""

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fork import FEATURES
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.epoch_plan import EpochPlan, plan_epoch
from quarkparsec.types import Epoch, Gas, Hash32, Wei
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.development import NextBlock, Settings
from quarkparsec.wire.epoch import Round


def rules_after(parent: RootBlock, first_rules: ChainRules) -> ChainRules | None:
    """Return the rules that the child of `parent` will name. A new chain's first block has the latest ones."""
    return parent.next_rules if parent.number else next_rules(parent, first_rules, NextBlock())


def next_rules(parent: RootBlock, first_rules: ChainRules, chosen: NextBlock) -> ChainRules:
    """Return the rules of a development chain's next block, with the user's `chosen` values. It is always in
    execution order, and of the latest revision.
    """
    number = Epoch(parent.number + 1)
    rules = (parent.next_rules or first_rules.made_true(number)).revised(number)
    if chosen.coinbase is not None:
        rules = rules.changed(RuleChange(number, coinbase=chosen.coinbase))
    if chosen.gas_limit is not None:
        limit = Gas(chosen.gas_limit)
        most = min(limit, FEATURES[rules.fork].transaction_gas_max)
        rules = rules.changed(RuleChange(number, None, limit, Gas(most)))._replace(shares_gas=True)
    return rules


def plan_after(
    parent: RootBlock, first_rules: ChainRules, clock_ms: int, settings: Settings
) -> EpochPlan:
    """Return the plan that the epoch after `parent` would get now, if no shard had work. `clock_ms` is the wall
    clock.

    Its time is at least a second after the parent's, unless the settings let blocks share seconds. Some contracts do
    something once per second, such as storing a price. If the latest block has already done that, an estimate with
    its timestamp would be too low.
    """
    time_ms, chosen = settings.next_time_ms(clock_ms, parent.header.timestamp), settings.next_block
    plan = plan_epoch(parent, Round(Epoch(parent.number + 1), 0, 0), (), {}, time_ms)
    if chosen == NextBlock():
        return plan.under(rules_after(parent, first_rules), parent)
    plan = plan.under(next_rules(parent, first_rules, chosen), parent)
    return plan._replace(
        base_fee=plan.base_fee if chosen.base_fee is None else from_amount(chosen.base_fee),
        seed=plan.seed if chosen.seed is None else Hash32(chosen.seed),
    )


def empty_block(parent: RootBlock, plan: EpochPlan) -> RootBlock:
    """Build the child of `parent` that `plan` gives without any transactions."""
    return build_root_block(parent, plan, {}, Wei(0))
