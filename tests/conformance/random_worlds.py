"""Seeds in batches, and the contracts and transactions that each seed gives."""

import random

from quarkparsec.types import Recipient
from tests.conformance.random_programs import Generator
from tests.conformance.spread import rounds
from tests.conformance.worlds import SENDER, Sending, slot

A, B = b"\xaa" * 20, b"\xbb" * 20
TARGETS = [A, B, SENDER, b"\x05" * 20, *(bytes(19) + bytes((n,)) for n in (1, 2, 4, 5, 6, 9))]
TRANSACTIONS = 3
"""Executed in sequence, so later ones find written slots and created contracts."""
BATCH = 50


def batches(everyday: int, *, thorough: int) -> range:
    return range(rounds(everyday, thorough=thorough) // BATCH)


def seeds(batch: int) -> range:
    return range(batch * BATCH, (batch + 1) * BATCH)


def world(seed: int) -> tuple[Generator, dict[bytes, bytes]]:
    generator = Generator(seed, TARGETS)
    return generator, {A: generator.program(), B: generator.program()}


def a_call(generator: Generator, dice: random.Random) -> Sending:
    gas_limit = dice.choice((25_000, 60_000, 300_000, 2_000_000))
    return Sending(A, generator.data(), dice.choice((0, 0, 5)), gas_limit)


def anything(generator: Generator, dice: random.Random) -> Sending:
    """Includes creations and access lists, which pyrevm doesn't support."""
    sending = a_call(generator, dice)
    if dice.random() < 0.4:
        sending = Sending(None, generator.program(), sending.value, sending.gas_limit + 60_000)
    if dice.random() < 0.4:
        slots = tuple(slot(dice.randint(0, 3)) for _ in range(2))
        accessed = ((Recipient(A), slots), (Recipient(B), ()))
        sending = sending._replace(access_list=accessed, gas_limit=sending.gas_limit + 20_000)
    return sending
