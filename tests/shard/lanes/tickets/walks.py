"""A contract that walks through a table on another shard, and so needs a turn."""

from msgspec.structs import replace

from quarkparsec.shard.candidate import Stage
from tests.runners.assembler import assemble
from tests.shard.four_shards import PEOPLE, FourShards, contract_at
from tests.shard.programs import word_of

ALICE = PEOPLE[0][0]

TABLE = contract_at(2, 9)
SLOW = {"deadline_ms": 200, "delay_ms": 50}
"""With round trips of 100 ms, a turn has only the fetches that it is owed."""

VISITING = assemble("0 CALLDATALOAD DUP1 SLOAD 1 ADD DUP1 SWAP2 SSTORE 0 MSTORE 32 0 RETURN")
"""Counts the visits of the slot that it is given, and returns their number."""


def walking(links: int, start: str = "0", slots: int = 2**256) -> bytes:
    """Visits slots of the table. Each follows from the last one and its count. Stores where it has ended.

    With large slots, which look like those of a mapping, no stand-in is right.
    """
    visit = f"32 32 32 0 0 {word_of(TABLE)} GAS CALL POP 64 0 SHA3 {slots - 1} AND 0 MSTORE "
    return assemble(f"{start} 0 MSTORE " + visit * links + "0 MLOAD ORIGIN SSTORE")


def in_turn(shards: FourShards, transaction):
    return replace(shards.candidate(transaction), stage=Stage.NEEDS_TURN)
