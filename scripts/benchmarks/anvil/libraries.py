"""Users of viem and ethers, who send a dapp's transactions and wait for the receipts."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import orjson

from benchmarks.anvil.applications import deployed
from benchmarks.anvil.calls import token_balances, warmed_up
from benchmarks.cpu_time import US_PER_S, cpu_meter
from benchmarks.local_cluster import Node
from benchmarks.npm import run_npm
from benchmarks.ordinary.dapps import Dapp
from benchmarks.ordinary.keys import wallet_of
from benchmarks.reads import Burst, Served
from cluster.commands.loadtest.report import measure_latency
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected

LIBRARIES: Final = {"viem": "2.58.15", "ethers": "6.18.0"}
PROGRAM: Final = Path(__file__).with_suffix(".mjs")
TIMEOUT_S: Final = 300


def prepare_users(library: str, kind: type[Dapp], node: Node, size: int, _times: int) -> Burst:
    """Return a burst in which `size` users send a transaction each. It raises Rejected if one gets no receipt."""
    folder, dapp = _installed(library), deployed(node, kind, size, is_spread=False)
    warmed_up(node, token_balances, 0)
    keys = [data(wallet_of(user).private_key) for user in range(size)]
    setting = {"library": library, "url": node.url, "chainId": int(node.call("eth_chainId"), 16)}
    command = ["node", "--input-type=module", "--eval", PROGRAM.read_text()]

    def burst() -> Served:
        actions = map(dapp.action, range(size))
        orders = [
            (key, data(each.to), data(each.call)) for key, each in zip(keys, actions, strict=True)
        ]
        job, meter = orjson.dumps(setting | {"orders": orders}), cpu_meter(node.processes)
        done = subprocess.run(
            command, cwd=folder, input=job, capture_output=True, timeout=TIMEOUT_S
        )
        spent_s = sum(meter().values())
        if done.returncode:
            raise Rejected(f"{library} has failed: {done.stderr.decode()[-2_000:]}")
        seen = orjson.loads(done.stdout)
        counts = {name: count / size for name, count in seen["counts"].items()}
        return Served(
            size / seen["seconds"],
            US_PER_S * spent_s / size,
            measure_latency(seen["waits"]),
            counts,
        )

    return burst


def _installed(library: str) -> Path:
    """Return the folder in which Node.js finds `library`. Raises Unavailable."""
    package = f"{library}@{LIBRARIES[library]}"
    folder = Path(sys.prefix) / package.replace("@", "-")
    if not (folder / "package-lock.json").exists():  # npm writes it last
        run_npm(
            "install",
            package,
            "--prefix",
            str(folder),
            without_npm=f"{library} needs Node.js with npm",
        )
    return folder
