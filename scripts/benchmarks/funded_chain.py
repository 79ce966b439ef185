"""A chain with a rich account on every shard. The load generator leaves out shards that have none."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import orjson
from rich.console import Console

from benchmarks.load.command import run
from benchmarks.load.placement import settle
from benchmarks.load.plan import LoadPlan
from benchmarks.load.report import LoadReport, render
from benchmarks.signing import Wallet, wallets
from cluster.local.layout import DEVNET
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.types import ShardId

BALANCE: Final = 10**27


def funders(shards: int) -> list[Wallet]:
    """The rich account of each shard, in the order of the shards."""
    wanted = {ShardId(each): 1 for each in range(shards)}
    return [wallet for (wallet,) in settle(wallets(b"funders"), wanted, shards).values()]


def write_funded_genesis(folder: Path, shards: int) -> Path:
    """Write the genesis file of the development chain with so many shards and their funders."""
    genesis = orjson.loads(DEVNET.read_bytes())
    genesis["shard_count"] = shards
    genesis["alloc"] |= {
        data(each.recipient): {"balance": hex(BALANCE)} for each in funders(shards)
    }
    path = folder / f"genesis-{shards}.json"
    path.write_bytes(orjson.dumps(genesis))
    return path


def run_funded(plan: LoadPlan, shards: int, console: Console) -> LoadReport:
    """Run a load on such a chain. Raises Rejected unless all of it succeeds, because its cost would mean nothing."""
    report = run(plan, funders(shards), console)
    if not report.is_flawless:
        console.print(render(report))
        raise Rejected(f"a load did not succeed completely: {report.kind}")
    return report
