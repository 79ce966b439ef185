"""The benchmark of gas: it runs each loop until its gas is gone, and lists the slowest."""

import gc
import time
from contextlib import closing
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

import click
from rich.progress import track

from benchmarks.gas.loops import (
    CALLEES,
    PROGRAMS,
    SLOTS,
    Loop,
    account,
    cold_contracts,
    loops,
    stored_contracts,
)
from benchmarks.gas.programs import programs
from benchmarks.local_cluster import scratch_folder
from benchmarks.results import Results, benchmark, console
from benchmarks.rounds import summary
from cluster.__main__ import GARBAGE_THRESHOLDS
from cluster.disk.leveldb import LevelDBStore
from cluster.runtime.engine import start_engine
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

TRANSACTION_GAS: Final = 2**24
SLOW_S: Final = 0.5
"""The time for TRANSACTION_GAS above which a loop is marked."""

KEY: Final = ShardKey(0)
SENDER: Final = Recipient(b"\x11" * 20)
CONTRACT: Final = Recipient(b"\xcc" * 20)
ETHER: Final = 10**18
GENESIS_HASH: Final = Hash32(bytes(32))


@benchmark("gas")
@click.option(
    "--gas",
    "limit",
    type=click.IntRange(100_000),
    default=TRANSACTION_GAS,
    help="Gas for each loop.",
)
@click.option(
    "--only", default="", help="Run only loops whose name contains this text.", show_default=False
)
@click.option("--interpreted", is_flag=True, help="Use the plain interpreter, for comparison.")
@click.option(
    "--rounds",
    type=click.IntRange(1, 20),
    default=1,
    help="Run all loops so often, and show the median and the range of each.",
)
@click.option("--slowest", type=click.IntRange(1), help="Show only this many loops.")
def gas(
    results: Results, limit: int, only: str, interpreted: bool, rounds: int, slowest: int | None
) -> None:
    """Find what is slow for its gas: opcodes, precompiles, and whatever contracts in Lua can do.

    Each one runs in a loop until the gas is used up.
    """
    chosen = [loop for loop in (*loops(), *programs()) if only.casefold() in loop.name.casefold()]
    engine = "plain" if interpreted else start_engine().name
    with scratch_folder() as folder, closing(Bench(folder)) as bench:
        gc.freeze()
        gc.set_threshold(*GARBAGE_THRESHOLDS)  # as in a node
        by_loop: dict[str, list[Result]] = {loop.name: [] for loop in chosen}
        runs = [(turn, loop) for turn in range(rounds) for loop in chosen]
        for turn, loop in track(runs, "loops", console=console, transient=True):
            by_loop[loop.name].append(bench.measure(loop, limit, turn))
    medians = [
        own[0]._replace(seconds=median(timing.seconds for timing in own))
        for own in by_loop.values()
    ]
    timed = sorted(medians, key=lambda timing: timing.seconds, reverse=True)
    results.saved.update(gas=limit, loops=timed)
    slow_s = SLOW_S * limit / TRANSACTION_GAS
    rows = [
        (
            name,
            summary((timing.seconds for timing in by_loop[name]), 2),
            f"{seconds / limit * 1e9:,.1f}",
            "slow" * (seconds > slow_s),
            error or "",
        )
        for name, seconds, error in timed[:slowest]
    ]
    results.show(
        f"processor time for {limit:,} gas in the {engine} interpreter, slowest first",
        ("loop", "s", "ns/gas", "", "error"),
        rows,
    )


class Result(NamedTuple):
    """The time that a loop took."""

    name: str
    seconds: float
    """The processor time."""
    error: str | None
    """The error that ended the loop. A loop that fails for another reason than gas was measured wrongly."""


class Bench:
    """Runs loops on a shard's state in LevelDB, which has the accounts and contracts that they use."""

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
