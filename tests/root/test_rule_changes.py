"""When the master switches to true blocks, and how it records changes of rules."""

from dataclasses import replace

import pytest

from quarkparsec.chain.load import FULL, record_of
from quarkparsec.chain.rules import LATEST_REVISION, RuleChange, decode_rules
from quarkparsec.errors import Rejected
from quarkparsec.root.importing.successor import check_successor
from quarkparsec.root.rule_changes import outlook_of
from quarkparsec.root.states import AllUpgraded, LinkDown
from quarkparsec.types import Demand
from quarkparsec.versions import FORMAT_MARK, FORMAT_ROW
from quarkparsec.wire import epoch as wire
from quarkparsec.wire.amounts import from_amount, to_amount
from tests.root.changing_rules import (
    MORE_GAS,
    block,
    change,
    joined,
    of_an_older_release,
    open_orders,
)
from tests.root.two_shards import GENESIS, HOME, OTHER, OUTLINE

PAYEE = b"\xc1" * 19 + b"\x01"


def test_a_new_chain_begins_with_true_blocks_of_the_latest_revision():
    driven = joined()
    assert driven.store.get(FORMAT_ROW) == FORMAT_MARK
    assert block(driven).rules == GENESIS.rules._replace(
        since=1, history_since=1, revision=LATEST_REVISION, direct_mints=True
    )


def test_a_first_block_before_the_upgrade_has_the_revision_of_the_release_that_began_the_chain():
    assert block(of_an_older_release(b"10")).rules.revision == 4


def test_a_chain_of_revision_0_rises_with_the_first_epoch_after_the_upgrade():
    driven = of_an_older_release(b"6")
    assert block(driven).rules.revision == 0
    change(driven, MORE_GAS)
    block(driven)
    open_orders(driven)
    driven.give(AllUpgraded())
    changed = block(driven).rules  # the first block with new rules brings a mark of its own
    assert (changed.since, changed.revision, driven.store.get(FORMAT_ROW)) == (3, 0, FORMAT_MARK)
    driven = joined(driven.store)
    assert (
        block(driven).rules
        == block(driven).rules
        == changed._replace(since=4, revision=LATEST_REVISION)
    )


def test_an_older_chain_switches_with_the_first_epoch_after_the_upgrade():
    driven = of_an_older_release()
    assert (block(driven).rules, driven.store.get(FORMAT_ROW)) == (None, b"5")
    with pytest.raises(Rejected, match="upgrading its block format"):
        change(driven, MORE_GAS)
    open_orders(driven)
    driven.give(AllUpgraded())
    with pytest.raises(Rejected, match="upgrading its block format"):
        change(driven, MORE_GAS)
    assert block(driven).rules is None
    first = block(joined(driven.store)).rules
    assert (first.since, first.revision) == (3, LATEST_REVISION)


def test_a_change_opens_an_epoch_and_holds_from_the_next_one():
    driven = joined()
    change(driven, MORE_GAS)
    assert driven.state_name() == "AwaitingLane"
    recording = block(driven)
    assert recording.upcoming == (MORE_GAS._replace(block=2),)
    assert recording.header.gas_limit == 2 * GENESIS.gas_limit
    commits = [each for each in driven.said if isinstance(each, wire.Commit)]
    assert {decode_rules(each.rules).gas_limit for each in commits} == {MORE_GAS.gas_limit}
    changed = block(driven)
    assert (changed.header.gas_limit, changed.upcoming) == (4 * GENESIS.gas_limit, ())


def test_a_doubled_gas_limit_halves_how_full_the_last_minute_counts():
    driven = joined()
    block(driven)
    minute = driven.machine.minute
    minute.committed(0, 100)
    change(driven, MORE_GAS)
    block(driven)
    assert minute.whole(driven.now_ms).fill == pytest.approx(50, abs=1)


def test_a_change_waits_for_its_block_through_restarts():
    driven = joined()
    change(driven, RuleChange(4, coinbase=PAYEE))
    coinbases = []
    for _ in range(4):
        coinbases.append(block(driven).header.coinbase)
        driven = joined(driven.store)
    assert coinbases == [GENESIS.coinbase] * 3 + [PAYEE]
    assert driven.machine.head.participants == (HOME, OTHER)  # its home has to take the tips


def test_a_block_that_is_being_written_cant_record_a_change():
    driven = joined()
    driven.holding = True
    block(driven)
    assert driven.state_name() == "WritingRootBlock"
    outlook = driven.machine.check_change(MORE_GAS)
    assert (outlook.recorded_by, outlook.block) == (2, 3)


@pytest.mark.parametrize(
    ("wanted", "words"),
    [
        (MORE_GAS._replace(block=1), "too soon: block 1 records the change"),
        (RuleChange(0, "prague"), "block 2 has these rules already"),
        (RuleChange(0, "cancun"), "can't go back"),
    ],
)
def test_a_refused_change_leaves_no_trace(wanted, words):
    driven = joined()
    with pytest.raises(Rejected, match=words):
        change(driven, wanted)
    assert block(driven).upcoming == ()


def test_one_change_is_recorded_at_a_time():
    driven = joined()
    change(driven, MORE_GAS)
    with pytest.raises(Rejected, match="another change"):
        change(driven, RuleChange(0, "osaka"))


def test_tips_go_to_the_shard_that_the_coinbases_home_names():
    driven = joined()
    (home,) = open_orders(driven)
    ended = wire.LaneEnded(HOME, home.round, 1, to_amount(5), (), (), 0, OUTLINE, OTHER)
    (other,) = driven.give(ended)
    seals = driven.lane_ended(other, tips=2)
    assert {each.shard_id: from_amount(each.fees) for each in seals} == {HOME: 0, OTHER: 7}


def test_tips_stay_pending_while_that_shard_is_away():
    driven = joined()
    driven.give(LinkDown(OTHER))
    (home,) = open_orders(driven)
    ended = wire.LaneEnded(HOME, home.round, 1, to_amount(5), (), (), 0, OUTLINE, OTHER)
    (seal,) = driven.give(ended)
    driven.give(driven.sealed(home, tips=5))
    assert (from_amount(seal.fees), driven.machine.head.fees_pending) == (0, 5)


def test_an_epoch_whose_parts_give_no_roots_is_aborted():
    driven = joined()
    (order,) = open_orders(driven)
    driven.lane_ended(order)
    sealed = driven.sealed(order)
    said = driven.give(wire.Sealed(HOME, order.round, sealed.summary, b"\x92\x90\x90"))
    assert driven.excluded[-1].reason == "no part has item 0 of the list"
    assert wire.Abort(HOME, order.round) in said


def test_a_block_with_another_outline_than_was_announced_excludes_its_shard():
    driven = joined()
    (order,) = open_orders(driven)
    driven.give(wire.LaneEnded(HOME, order.round, 1, b"", (), ()))
    driven.give(driven.sealed(order))
    assert "order metadata differs" in driven.excluded[-1].reason


def test_only_the_shard_that_ran_out_of_time_counts_as_full():
    driven = joined()
    change(driven, RuleChange(0, base_fee_doubling_s=72))
    before, first = block(driven), block(driven)
    assert record_of(before.header) is None
    assert record_of(first.header).load == first.header.gas_used * FULL // first.header.gas_limit
    driven.work(OTHER, after_ms=1_000)
    orders = open_orders(driven)
    for order in orders:
        driven.lane_ended(order, demand=Demand.UNMET if order.shard_id == OTHER else Demand.MET)
    for order in orders:
        driven.give(driven.sealed(order))
    assert len(orders) == 2
    assert FULL // 2 <= record_of(driven.machine.head.header).load < FULL * 0.52
    assert load_findings(driven.machine.head, first) == []
    assert load_findings(replace(driven.machine.head, demand=Demand.MET), first) != []


def load_findings(made, parent):
    """What a follower says about a block's load."""
    found = []
    check_successor(made, parent, GENESIS, found.append)
    return [each for each in found if "load" in each or "extra" in each]


def test_a_chain_with_free_gas_gets_no_price():
    head = block(joined())
    free = replace(head, header=replace(head.header, base_fee=0))
    with pytest.raises(Rejected, match="always has free gas"):
        outlook_of(free, free.rules, RuleChange(0, min_base_fee=7))
