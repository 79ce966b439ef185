"""`waits` notices when a shard never takes a payment, or when the master never lets the shard participate."""

from dataclasses import replace

import pytest

from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.types import Epoch, ShardId, Wei, home_key
from tests.chain.blocks import root_block, summary
from tests.serializability.violation import Violation
from tests.simulation.scenery import genesis_of
from tests.simulation.waits import EPOCHS_MAX, Waits
from tests.simulation.wallet import wallets

HERE, ELSEWHERE = ShardId(0), ShardId(1)
ROOT = root_block(1, summary(HERE), summary(ELSEWHERE))


def machine_with_a_payment(fee_cap: int = 10**12) -> ShardMachine:
    genesis, store = genesis_of(2, 0, 0), MemoryStore()
    machine = ShardMachine(genesis, HERE, store, open_shard(store, genesis, HERE))
    payer, payee, *_ = wallets(2, 2)[HERE]
    payment = payer.sign(0, payee.recipient, value=1, fee_cap=fee_cap)
    machine.pool.add(
        Candidate(payment, home_key(payee.recipient)),
        machine.shard_state.account(payer.recipient),
        0,
        Epoch(1),
    )
    return machine


def pass_by(machine: ShardMachine, *participants: ShardId, is_calm: bool) -> None:
    """Exceed the limit by one epoch."""
    waits, root = Waits(), replace(ROOT, participants=participants)
    for _ in range(EPOCHS_MAX + 1):
        waits.shard_at(HERE, machine, root, is_calm=is_calm)


def test_a_payment_that_its_shard_never_takes_is_noticed_even_during_faults() -> None:
    with pytest.raises(Violation, match="passed over"):
        pass_by(machine_with_a_payment(), HERE, ELSEWHERE, is_calm=False)


def test_a_shard_that_never_participates_is_noticed_once_the_faults_are_over() -> None:
    machine = machine_with_a_payment()
    pass_by(machine, ELSEWHERE, is_calm=False)
    with pytest.raises(Violation, match="passed over"):
        pass_by(machine, ELSEWHERE, is_calm=True)


def test_a_payment_below_the_base_fee_may_wait_forever() -> None:
    machine = machine_with_a_payment(fee_cap=2 * 10**9)
    dear = replace(ROOT, header=replace(ROOT.header, base_fee=Wei(3 * 10**9)))
    waits = Waits()
    for _ in range(EPOCHS_MAX + 1):
        waits.shard_at(HERE, machine, dear, is_calm=True)
