"""Random programs in both interpreters. Results, errors, state, accessed keys and what is missing must be the same.

Half of the programs mostly work. The others are made to hurt: every opcode, with operands at the edges of words, of
the memory and of the code. The gas runs out anywhere, and some accounts live in another shard.
"""

import random
from typing import NamedTuple

from quarkparsec.chain.fork import FORKS
from quarkparsec.runners.evm.instructions import opcodes as op
from quarkparsec.runners.evm.instructions.table import ALL
from tests.conformance.random_programs import CALLS, Generator
from tests.runners.assembler import push
from tests.runners.evm.engines import require_agreement
from tests.runners.scene import SENDER, Scene, recipient

CONTRACTS = [recipient(number) for number in range(1, 5)]
"""A seed gives each a program."""
DELEGATING, FAR, NOBODY = recipient(5), recipient(6, home=1), recipient(7)
TARGETS = [
    *CONTRACTS,
    *CONTRACTS,
    DELEGATING,
    FAR,
    NOBODY,
    SENDER,
    (4).to_bytes(20),
    (2).to_bytes(20),
]
BITS = (1, 5, 8, 16, 31, 32, 33, 36, 63, 64, 65, 96, 128, 160, 224, 255, 256)
OPCODES = [opcode for opcode, (_, gas, pops, _) in enumerate(ALL) if gas or pops]
ENDING = (op.RETURN, op.REVERT, op.SELFDESTRUCT, op.JUMP, op.JUMPI)
COMPUTING = range(op.ADD, op.SHA3)


def edge(dice):
    """A word at which carries, signs, shifts and estimates of quotients go wrong."""
    bits, kind = dice.choice(BITS), dice.randrange(4)
    if kind == 0:
        return dice.getrandbits(bits)
    if kind == 1:
        digits = [dice.choice((0, 1, 2**31, 2**31 - 1, 2**32 - 1)) for _ in range(8)]
        return sum(digit << 32 * n for n, digit in enumerate(digits)) >> 256 - bits
    return (dice.choice((1, -1)) * 2**bits + dice.randint(-2, 2)) % 2**256


def operand(dice, opcode, position):
    if opcode in COMPUTING or dice.random() < 0.02:
        return edge(dice)
    names_account = opcode in (op.BALANCE, op.EXTCODESIZE, op.EXTCODECOPY, op.EXTCODEHASH, 0xFF)
    if (opcode in CALLS and position == 1) or (names_account and position == 0):
        return int.from_bytes(dice.choice(TARGETS)) + dice.choice((0, 0, 2**200))
    if opcode in CALLS and position == 0:
        return dice.choice((0, 700, 2300, 30_000, 2**64, 2**256 - 1))
    if opcode == op.RETURNDATACOPY and position:
        return dice.choice((0, 0, 0, 1, 16))
    return dice.choice((0, 0, 0, 1, 2, 4, 31, 32, 33, 64, 135, 136, 137, 1024, 1100))


def hurting(dice):
    """Instructions with their operands. The results are hashed into the first word, which is returned."""
    code = b""
    for _ in range(dice.randint(1, 24)):
        opcode = dice.choice(dice.choice((OPCODES, OPCODES, COMPUTING, CALLS)))
        _, gas, pops, most = ALL[opcode]
        if not (gas or pops) or (opcode in ENDING and dice.random() < 0.7):
            continue
        code += b"".join(push(operand(dice, opcode, n)) for n in reversed(range(pops)))
        code += bytes((opcode,))
        if op.PUSH1 <= opcode <= op.PUSH32:
            code += dice.randbytes(opcode - op.PUSH0)
        if 1024 + pops > most:
            code += bytes.fromhex("602052 60405f20 5f52")
    ends = (bytes.fromhex("595ff3"), bytes.fromhex("595ff3"), bytes.fromhex("595ffd"))
    return code + dice.choice((*ends, dice.randbytes(dice.randint(0, 12))))


class Case(NamedTuple):
    """Programs for the first of CONTRACTS, and transactions. Without further fields, the first program is called."""

    codes: list[bytes]
    transactions: tuple[dict, ...] = ({"to": CONTRACTS[0]},)
    balances: tuple[int, ...] = (0,) * len(CONTRACTS)
    delegate: bytes = NOBODY
    fork: str = "osaka"
    shard_count: int = 1

    def results(self):
        scene, found = Scene(fork=self.fork, shard_count=self.shard_count), []
        for contract, code, balance in zip(CONTRACTS, self.codes, self.balances, strict=False):
            scene.contract(contract, code, balance=balance)
        scene.contract(DELEGATING, b"\xef\x01\x00" + self.delegate)
        for fields in self.transactions:
            found.append((scene.outcome(**fields), set(scene.journal.accessed)))
        return found, scene.working.changes()


def random_transaction(dice, to, code, data):
    creates = dice.random() < 0.1
    gas = dice.choice((dice.randint(30_000, 70_000), 200_000)) + 70_000 * creates
    fields = {"to": None, "data": code} if creates else {"to": to, "data": data}
    return fields | {"value": dice.choice((0, 5)), "gas_limit": gas}


def compare(seed):
    dice, generator = random.Random(seed), Generator(seed, TARGETS, "osaka")
    codes = [hurting(dice) if dice.random() < 0.5 else generator.program() for _ in CONTRACTS]
    data = generator.data()
    case = Case(
        codes,
        tuple(
            random_transaction(dice, *each, data) for each in zip(CONTRACTS, codes, strict=True)
        ),
        tuple(dice.choice((0, 40)) for _ in CONTRACTS),
        dice.choice(TARGETS),
        dice.choice(FORKS),
        dice.choice((1, 1, 2)),
    )
    require_agreement(case.results, f"seed {seed}")
