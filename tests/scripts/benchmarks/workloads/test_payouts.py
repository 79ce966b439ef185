"""The till counts its calls, and pays out the money that they bring."""

from __future__ import annotations

from benchmarks.workloads import payouts

from quarkparsec.runners.outcome import FAILURE, SUCCESS
from quarkparsec.types import Recipient
from tests.runners.scene import Scene, recipient

PAYEE = recipient(9)


def opened() -> tuple[Scene, Recipient]:
    scene = Scene()
    done = scene.execute(None, data=payouts.CREATION_CODE, gas_limit=payouts.DEPLOY_GAS)
    assert done.status == SUCCESS
    assert done.contract is not None
    return scene, done.contract


def test_calls_are_counted() -> None:
    scene, address = opened()
    for _ in range(3):
        assert scene.execute(address, gas_limit=payouts.CALL_GAS).status == SUCCESS
    assert scene.slot(address, 0) == 3
    assert scene.entry(address).balance == 0


def test_a_payout_can_go_to_a_new_account() -> None:
    scene, address = opened()
    call = payouts.payout_call(PAYEE)
    done = scene.execute(address, value=payouts.PAYOUT, data=call, gas_limit=payouts.CALL_GAS)
    assert done.status == SUCCESS
    assert (scene.slot(address, 0), scene.entry(PAYEE).balance) == (1, payouts.PAYOUT)


def test_a_till_without_money_fails_and_counts_nothing() -> None:
    scene, address = opened()
    done = scene.execute(address, data=payouts.payout_call(PAYEE), gas_limit=payouts.CALL_GAS)
    assert done.status == FAILURE
    assert scene.slot(address, 0) == 0
