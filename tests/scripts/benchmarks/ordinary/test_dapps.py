"""One account deploys each dapp with the defaults, its calls succeed, and its payees repeat."""

import shutil
from collections import Counter

import orjson
import pytest
from benchmarks.growth.running import run_once
from benchmarks.growth.setting import Setting, Shape, Style
from benchmarks.ordinary.dapps import DEPLOYER, PAIRS, PAYMENT, WidelyHeld
from benchmarks.ordinary.deployed import traffic_of
from benchmarks.ordinary.keys import addresses
from benchmarks.ordinary.loads import LOADS
from click.testing import CliRunner

from cluster.commands import new_genesis
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.state.spreading import SPREAD_ADDRESS
from quarkparsec.types import Recipient
from tests.scripts.benchmarks.small_run import short_runs

DAPPS = [name for name, load in LOADS.items() if load.dapp and not load.users]
USERS = [Recipient(each.to_bytes(20)) for each in range(10**6, 10**6 + 5_000)]
needs_npm = pytest.mark.skipif(shutil.which("npm") is None, reason="the contracts come from npm")


def test_the_chain_is_that_of_new_genesis_and_its_users_have_only_ether(tmp_path):
    path = tmp_path / "chain.json"
    CliRunner().invoke(new_genesis.main, f"--chain-id 1 --shards 2 --output '{path}'")
    usual = orjson.loads(path.read_bytes())
    ours = orjson.loads(traffic_of(LOADS["ether"], 2, USERS[:3]).genesis(2))
    differing = {name for name in usual | ours if usual.get(name) != ours.get(name)}
    assert differing == {"chain_id", "producer", "coinbase", "alloc"}
    added = {
        name: list(each) for name, each in ours["alloc"].items() if name not in usual["alloc"]
    }
    assert added == {data(each): ["balance"] for each in (DEPLOYER.recipient, *USERS[:3])}


@pytest.mark.parametrize("name", ["ether", "pay"])
def test_a_chain_can_have_another_pace_and_gas_limit(name):
    traffic = traffic_of(LOADS[name], 1, USERS[:3], min_epoch_ms=0, gas_limit=2**26)
    genesis = parse_genesis(traffic.genesis(1))
    assert (genesis.min_epoch_ms, genesis.rules.gas_limit) == (0, 2**26)


@pytest.mark.parametrize("users", [2_000, 5_000])
def test_payees_repeat_equally_often_however_many_users_there_are(users):
    orders = traffic_of(LOADS["ether"], 4, USERS[:users]).orders(20_000)
    paid = Counter(each.unsigned.to for each in orders)
    new = paid.keys() - set(USERS)
    assert {paid[each] for each in new} == {1}
    assert len(new) == pytest.approx(5_000, rel=0.05)
    assert sum(count for _, count in paid.most_common(20)) == pytest.approx(1_500, rel=0.1)


@needs_npm
def test_a_third_of_the_shops_payments_go_to_five_merchants():
    orders = traffic_of(LOADS["shops"], 4, USERS).orders(6_000)
    paid = Counter(each.unsigned.data[4:36] for each in orders)
    *merchants, next_busiest = (count for _, count in paid.most_common(6))
    assert merchants == pytest.approx([400] * 5, rel=0.15)
    assert next_busiest < 100


@needs_npm
def test_eight_relayers_send_in_the_order_of_their_nonces_for_many_holders():
    orders = traffic_of(LOADS["relayers"], 4, USERS).orders(800)
    assert [(each.unsigned.nonce, each.user) for each in orders] == [
        (nonce, user) for nonce in range(100) for user in range(8)
    ]
    assert len({each.unsigned.data[4:36] for each in orders}) > 600


def test_amounts_range_from_half_to_double_and_repeat_in_another_run():
    first, second = (traffic_of(LOADS["ether"], 1, USERS).orders(1_000) for _ in range(2))
    amounts = [each.unsigned.value / PAYMENT for each in first]
    assert (min(amounts), max(amounts)) == pytest.approx((0.5, 2), rel=0.02)
    assert first == second


@needs_npm
@pytest.mark.parametrize("name", [each for each in DAPPS if LOADS[each].whole])
def test_a_spread_variant_spreads_only_its_tokens_and_its_shared_contracts(name):
    dapp = LOADS[name].dapp(addresses(8), is_spread=True)
    listing = [(each.to, each.listed) for stage in dapp.set_up for each in stage if each.listed]
    counts = {"swaps": 1 + PAIRS, "v4": 2 + PAIRS, "pool": 2, "offers": 3}
    assert listing == [(b"", (SPREAD_ADDRESS,))] * counts.get(LOADS[name].whole, 1)


@needs_npm
@pytest.mark.parametrize("name", [each for each in DAPPS if not LOADS[each].whole])
def test_no_transaction_chooses_a_place(name):
    dapp = LOADS[name].dapp(addresses(8))
    actions = [each for stage in dapp.set_up for each in stage] + [dapp.action(0)]
    assert {each.listed for each in actions} == {()}


@needs_npm
@pytest.mark.processes
@pytest.mark.parametrize("name", DAPPS)
def test_the_calls_succeed_on_two_shards_also_when_users_come_back(name):
    """A run fails unless its set-up succeeds, and the calls whose receipts it reads leave logs.

    Its nine blocks with transactions are more than its eight users.
    """
    with short_runs():
        run = run_once(
            Setting(name, Style.BATCHES, Shape(2, 2, 1), factor=1, seconds=0, backlog=8)
        )
    assert run.counted.per_s > 0


@needs_npm
def test_a_widely_held_coin_is_issued_to_all_holders_and_pays_any_of_them(monkeypatch):
    monkeypatch.setattr(WidelyHeld, "holders", 12_000)
    dapp = WidelyHeld(USERS[:10])
    issued = b"".join(action.call for stage in dapp.set_up for action in stage if action.to)
    payees = {dapp.action(0).call[4:36] for _ in range(300)}
    assert (len(payees) > 290, all(payee in issued for payee in payees)) == (True, True)
    assert max(map(len, dapp.set_up)) == 50


@needs_npm
@pytest.mark.processes
def test_a_set_up_that_runs_out_of_gas_ends_the_run(monkeypatch):
    monkeypatch.setattr("benchmarks.ordinary.dapps.GAS_PER_HOLDER", 10_000)
    with short_runs(), pytest.raises(Rejected, match=r"the set-up of .* failed"):
        run_once(Setting("coin", Style.BATCHES, factor=1, backlog=8))
