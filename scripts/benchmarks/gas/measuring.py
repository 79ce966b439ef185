"""Runs one loop on a state in LevelDB until its gas is gone."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.gas.loops import (
    CALLEES,
    PROGRAMS,
    SLOTS,
    Loop,
    account,
    cold_contracts,
    stored_contracts,
)
from cluster.disk.leveldb import LevelDBStore
from quarkparsec.chain.rules import CODE_SIZE_LIMIT_MAX, Permissions
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.faults import reason_for
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.outermost import make_warm, run_outermost
from quarkparsec.runners.evm.world import World
from quarkparsec.state.entry import GenesisEntry
from quarkparsec.state.place import Place
from quarkparsec.state.shard_state import ShardState, create_state
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Gas, Hash32, Recipient, ShardId, ShardKey, Slot, Wei

KEY: Final = ShardKey(0)
SENDER: Final = Recipient(b"\x11" * 20)
CONTRACT: Final = Recipient(b"\xcc" * 20)
ETHER: Final = 10**18
GENESIS_HASH: Final = Hash32(bytes(32))


class Result(NamedTuple):
    """How long a loop took."""

    name: str
    seconds: float
    """The processor time."""
    error: str | None
    """What ended it: a loop that fails for another reason than gas was measured wrongly."""


class Bench:
    """A shard with what the loops look for."""

    def __init__(self, folder: Path) -> None:
        self._store: Final = LevelDBStore(folder)
        slots = {Slot(number.to_bytes(32, "big")): number for number in range(1, SLOTS)}
        accounts = {
            SENDER: GenesisEntry(KEY, 0, ETHER, b"", {}),
            CONTRACT: GenesisEntry(KEY, 1, ETHER, b"\x00", slots),
            **{account(number): GenesisEntry(KEY, 0, 1, b"", {}) for number in range(1, SLOTS)},
            **{callee: GenesisEntry(KEY, 1, 1, code, {}) for callee, code in CALLEES.items()},
            **{callee: GenesisEntry(KEY, 1, 1, code, {}) for callee, code in cold_contracts()},
            **{callee: GenesisEntry(KEY, 1, 1, code, {}) for callee, code in stored_contracts()},
        }
        create_state(self._store, GENESIS_HASH, Place(ShardId(0), 1), accounts)

    def measure(self, loop: Loop, gas: int, turn: int = 0) -> Result:
        """Let a loop spend `gas`. Each `turn` has other programs, so that no cache knows them."""
        state = ShardState(self._store, ShardId(0), GENESIS_HASH, history=1, archive=False)
        journal = WorkingState(state, state.place).journal
        journal.begin_transaction(KEY)
        journal.set_code(CONTRACT, loop.code)
        programs = tuple(account(2 * SLOTS + number) for number in range(PROGRAMS))
        if loop.program is not None:
            for number, program in enumerate(programs):
                journal.set_code(program, loop.program(turn * PROGRAMS + number))
        block = BlockContext(
            chain_id=20803,
            number=5,
            timestamp=1_700_000_005,
            gas_limit=Gas(gas),
            base_fee=Wei(0),
            coinbase=CONTRACT,
            prevrandao=GENESIS_HASH,
            block_hash=lambda _: GENESIS_HASH,
            fork="osaka",
            any_key=True,
            everywhere=frozenset(),
            permissions=Permissions(CODE_SIZE_LIMIT_MAX),
        )
        world = World(journal, block, RULES["osaka"], SENDER, 0)
        make_warm(world, CONTRACT, tuple((program, ()) for program in programs))
        before = time.process_time()
        outermost = run_outermost(world, CONTRACT, 0, loop.data, gas)
        seconds = time.process_time() - before
        return Result(loop.name, seconds, reason_for(outermost.fault) if outermost.fault else None)

    def close(self) -> None:
        self._store.close()
