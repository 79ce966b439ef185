"""A development chain goes back to a snapshot as a whole, wherever a process crashes."""

from __future__ import annotations

from typing import Final

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import ShardId, home_key
from quarkparsec.wire.development import (
    AccountChange,
    ChangeAccount,
    Mine,
    Restart,
    Rewind,
    SetMining,
    Settings,
    TakeSnapshot,
)
from tests.settings import setting
from tests.simulation.contracts import TILL
from tests.simulation.playground import SHARDS, Playground
from tests.simulation.scenery import factory_of, ledger_of
from tests.simulation.wallet import wallets

ALICE, BOB = (each[0] for each in wallets(SHARDS, 3).values())
RICH: Final = 10**30
STRIDE: Final = 1 if setting("SIMULATION_SEEDS") is not None else 9
"""Every so many steps, a process crashes."""


def work(playground: Playground, nonce: int) -> None:
    """Transactions in both shards and between them, a change, and empty blocks."""
    playground.send(ALICE.sign(nonce, BOB.recipient, 5))
    playground.send(BOB.sign(nonce, ledger_of(0), 7, bytes(32), 200_000))
    playground.send(ALICE.sign(nonce + 1, factory_of(0), 0, b"\1", 300_000))
    rich = AccountChange(
        BOB.recipient, home_key(BOB.recipient), balance=RICH.to_bytes(32, "big"), code=b"\0"
    )
    playground.order(ChangeAccount(rich))
    playground.order(Mine(6, 60))


def go_back(crash: tuple[str, int] | None = None, *, power_cut: bool = False) -> Playground:
    """Work, take a snapshot, work on, go back, and do the same work again."""
    playground = Playground(crash, power_cut=power_cut)
    playground.send(ALICE.sign(0, BOB.recipient, 5))
    playground.send(BOB.sign(0, ALICE.recipient, 5))
    snapshot = playground.order(TakeSnapshot())
    before = playground.contents()
    work(playground, 1)
    assert playground.contents() != before
    playground.order(Rewind(snapshot))
    assert playground.contents() == before
    work(playground, 1)
    playground.audit()
    return playground


def test_all_databases_are_as_they_were_and_the_chain_goes_on() -> None:
    playground = go_back()
    playground.order(SetMining(at_once=False))
    playground.order(Restart())
    assert playground.master.machine is not None
    assert playground.master.machine.head.number == 0
    assert playground.master.machine.settings == Settings()
    playground.send(ALICE.sign(0, BOB.recipient, 5))


def test_new_code_of_a_well_known_contract_reaches_every_shard() -> None:
    playground, code = Playground(), b"\x60\0"
    playground.order(ChangeAccount(AccountChange(TILL, home_key(TILL), code=code)))
    playground.until(playground.is_idle)
    for process in playground.shards.values():
        assert process.machine is not None
        assert process.machine.shard_state.account(TILL).code_hash == keccak(code)
    playground.audit()


@pytest.mark.parametrize("name", ["master", *(f"shard {each}" for each in range(SHARDS))])
def test_it_does_not_matter_which_process_crashes_and_when(name: str) -> None:
    calm = go_back()
    process = calm.master if name == "master" else calm.shards[ShardId(int(name[-1]))]
    for step in range(1, process.steps + 1, STRIDE):
        assert go_back((name, step), power_cut=step % 2 == 0).crashes == 1, step
