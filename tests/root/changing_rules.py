"""Drives a root machine through blocks and changes of rules."""

from quarkparsec.chain.rules import RuleChange
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.genesis import open_root_chain
from quarkparsec.root.store import term_batch
from quarkparsec.versions import FORMAT_ROW
from quarkparsec.wire import epoch as wire
from tests.root.two_shards import GENESIS, HOME, OTHER, SLAVES, DrivenMaster

MORE_GAS = RuleChange(0, gas_limit=2 * GENESIS.gas_limit)


def joined(store=None):
    driven = DrivenMaster(store)
    driven.join_all()
    return driven


def of_an_older_release(mark=b"5"):
    store = MemoryStore()
    open_root_chain(store, GENESIS, SLAVES)
    store.write(term_batch(1) | {FORMAT_ROW: mark}, sync=True)
    return joined(store)


def open_orders(driven):
    """The orders of the epoch that is open, or of a new one."""
    if driven.state_name() == "Between":
        driven.work(HOME, after_ms=1_000)
    now = driven.machine.state.plan.round
    return [each for each in driven.said if isinstance(each, wire.Open) and each.round == now]


def block(driven):
    """Make the next block."""
    orders = open_orders(driven)
    for order in orders:
        driven.lane_ended(order)
    for order in orders:
        driven.give(driven.sealed(order))
    for shard_id in (HOME, OTHER):
        driven.catch_up(shard_id)
    return driven.machine.head


def change(driven, wanted):
    driven.carry_out(driven.machine.change_rules(driven.now_ms, wanted))
