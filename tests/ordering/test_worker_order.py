"""The order of candidates depends only on the seed and their contents, and keeps each sender's nonces in order."""

import os
import subprocess
import sys
from random import Random

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.ordering.messages import TransactionCandidate
from quarkparsec.ordering.program import Label
from quarkparsec.ordering.worker import Candidates, order_of

SEEDS = [keccak(bytes([number])) for number in range(20)]


def candidates(senders: int, each: int) -> list[TransactionCandidate]:
    return [
        TransactionCandidate(keccak(bytes([sender, nonce])), bytes([sender]), nonce, Label())
        for nonce in range(each)
        for sender in range(senders)
    ]


def names(order: Candidates) -> list[tuple[int, int]]:
    return [(candidate.sender[0], candidate.nonce) for candidate in order]


def test_without_a_seed_transactions_keep_their_order_of_arrival() -> None:
    waiting = candidates(5, 3)
    assert order_of(waiting, None) == tuple(waiting)


@pytest.mark.parametrize("seed", [None, *SEEDS[:5]])
def test_every_candidate_gets_one_position(seed: bytes | None) -> None:
    waiting = candidates(7, 3)
    assert sorted(names(order_of(waiting, seed))) == sorted(names(waiting))  # type: ignore[arg-type]


def test_the_order_of_arrival_does_not_change_a_seeded_order() -> None:
    waiting = candidates(6, 4)
    expected = order_of(waiting, SEEDS[0])
    for number in range(20):
        arrived = waiting.copy()
        Random(number).shuffle(arrived)
        assert order_of(arrived, SEEDS[0]) == expected


def test_another_seed_or_one_more_transaction_changes_the_order() -> None:
    waiting = candidates(20, 1)
    orders = {tuple(names(order_of(waiting, seed))) for seed in SEEDS}
    assert len(orders) == len(SEEDS)
    more = order_of([*waiting, *candidates(21, 1)[-1:]], SEEDS[0])
    assert [each for each in more if each in waiting] != [*order_of(waiting, SEEDS[0])]


@pytest.mark.parametrize("seed", SEEDS)
def test_fifty_transactions_of_one_sender_stay_in_nonce_order(seed: bytes) -> None:
    waiting = candidates(1, 50) + candidates(4, 2)[1:]
    Random(0).shuffle(waiting)
    order = names(order_of(waiting, seed))  # type: ignore[arg-type]
    assert [nonce for sender, nonce in order if sender == 0] == sorted(
        nonce for sender, nonce in order if sender == 0
    )


def test_every_position_is_equally_likely() -> None:
    waiting = candidates(4, 1)
    firsts = [
        names(order_of(waiting, keccak(bytes([a, b]))))[0][0] for a in range(20) for b in range(20)
    ]
    assert all(60 < firsts.count(sender) < 140 for sender in range(4))


@pytest.mark.slow
def test_the_order_does_not_depend_on_the_hash_seed() -> None:
    program = (
        "from tests.ordering.test_worker_order import *;"
        "print(names(order_of(candidates(9, 3), SEEDS[0])))"
    )
    printed = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)},
            capture_output=True,
            check=True,
        ).stdout
        for seed in ("0", "1", "4711")
    }
    assert len(printed) == 1
