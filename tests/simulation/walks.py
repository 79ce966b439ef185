"""Chains of dependent reads over several shards: each word that a walk finds says where it reads next.

Most walks also count their visits, and so change the path of every later one. No run on an earlier state tells what
such a walk needs. A spread table is walked by its own code. Unspread tables, one in each shard, are walked by a
contract that calls them.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from quarkparsec.state.account import Spread
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.types import Recipient, ShardKey, Slot
from tests.simulation.contracts import labelled, words

SLOTS: Final = 256
STEPS_MAX: Final = 12

WALK_GAS: Final = 35_000
STEP_GAS: Final = 7_000
TABLE_GAS: Final = 3_000
"""A long walk needs most of this. So a rule that limits abandoned runs by their gas limit would soon apply."""


def table_code(slots: int) -> bytes:
    """(steps, slot, gain): adds the gain to a slot, and goes on at the slot that the hash of the sum names. Logs and
    returns the last hash."""
    return labelled(
        f"""
        0 CALLDATALOAD 32 CALLDATALOAD
        :step {slots} SWAP1 MOD
        DUP1 SLOAD 64 CALLDATALOAD ADD
        64 CALLDATALOAD ISZERO @read JUMPI DUP1 DUP3 SSTORE
        :read 0 MSTORE 32 MSTORE 64 0 SHA3
        SWAP1 1 SWAP1 SUB SWAP1 DUP2 @step JUMPI
        0 MSTORE 32 0 LOG0 32 0 RETURN
        """
    )


def new_table(slots: int) -> bytes:
    """Init code of a table without an empty slot."""
    code = table_code(slots)
    filling = f"{slots} :next DUP1 1 DUP2 SUB SSTORE 1 SWAP1 SUB DUP1 @next JUMPI"
    return labelled(f"{filling} {len(code)} DUP1 @code 0 CODECOPY 0 RETURN .code") + code


WALKER: Final = labelled(
    """
    1 0 MSTORE 64 CALLDATALOAD 64 MSTORE 32 CALLDATALOAD 96 MSTORE
    0 CALLDATALOAD
    :step
    96 MLOAD 32 MSTORE
    32 96 96 0 0
    32 96 CALLDATASIZE SUB DIV 96 MLOAD 8 SHR MOD 32 MUL 96 ADD CALLDATALOAD
    GAS CALL ISZERO @fail JUMPI
    1 SWAP1 SUB DUP1 @step JUMPI
    32 96 RETURN
    :fail 0 0 REVERT
    """
)
"""(steps, slot, gain, tables …): takes one step in the first table, and each further one in the table and at the slot
that the last hash names."""

SPREAD_TABLE: Final = Recipient(b"\x5b" * 16 + bytes(4))

_WORDS: Final = {Slot(index.to_bytes(32, "big")): 7 * index + 1 for index in range(SLOTS)}


def table_of(group: int) -> Recipient:
    """The unspread table of a group."""
    return Recipient(b"\x7b" * 16 + group.to_bytes(4, "big"))


def walker_of(group: int) -> Recipient:
    """The walker of a group."""
    return Recipient(b"\x3a" * 16 + group.to_bytes(4, "big"))


def tables_and_walkers(groups: int) -> dict[Recipient, GenesisEntry]:
    """For a genesis file. No slot is empty, so a run that takes a missing word for 0 always goes astray."""
    table = table_code(SLOTS)
    alloc = {SPREAD_TABLE: GenesisEntry(ShardKey(0), 1, 0, table, _WORDS, Spread.STORAGE)}
    for group in range(groups):
        alloc[table_of(group)] = GenesisEntry(ShardKey(group), 1, 0, table, _WORDS)
        alloc[walker_of(group)] = GenesisEntry(ShardKey(group), 1, 0, WALKER, {})
    return alloc


def gas_of(steps: int, tables: int = 0) -> int:
    """Enough for a walk, whatever its path."""
    return WALK_GAS + steps * STEP_GAS + tables * TABLE_GAS


def draw_walk(random: Random, tables: Sequence[Recipient] = ()) -> tuple[bytes, int]:
    """The data of a call of a table, or with `tables` of a walker, and enough gas for it.

    Most walks begin at the same slot. Those of one step only disturb the others, and some only read.
    """
    steps = random.choice((1, 4, STEPS_MAX, STEPS_MAX, STEPS_MAX))
    slot = random.choice((0, 0, 0, random.randrange(SLOTS)))
    gain = int(steps == 1 or random.random() < 0.8)
    return words(steps, slot, gain, *tables), gas_of(steps, len(tables))
