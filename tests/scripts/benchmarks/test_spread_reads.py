"""The benchmark of a spread token's reads asks about the coins that it deploys."""

from collections import defaultdict

import eth_abi
from benchmarks import spread_reads
from benchmarks.ordinary import dapps
from benchmarks.spread_reads import BALANCES, PLAIN, SPREAD, TwoCoins

from quarkparsec.chain.creation import create_address


def test_only_one_of_the_two_proxies_is_spread(monkeypatch):
    monkeypatch.setattr(dapps, "compiled", lambda _: defaultdict(bytes, CoinProxy=b"proxy"))
    actions = [action for stage in TwoCoins([], is_spread=True).set_up for action in stage]
    assert {
        create_address(dapps.DEPLOYER.recipient, nonce): bool(action.listed)
        for nonce, action in enumerate(actions)
        if action.call.startswith(b"proxy")
    } == {PLAIN: False, SPREAD: True}


def test_a_multicall_asks_for_different_balances_of_which_none_may_fail():
    _, (call, _) = spread_reads._multicall(SPREAD, iter(()))
    (calls,) = eth_abi.decode(["(address,bool,bytes)[]"], bytes.fromhex(call["data"][10:]))
    assert {(to.lower(), may_fail) for to, may_fail, _ in calls} == {("0x" + SPREAD.hex(), False)}
    assert len(set(calls)) == BALANCES
