"""A dapp's load on a chain of `new-genesis`, whose genesis file gives the accounts nothing but ether."""

import asyncio
import itertools
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import orjson

from benchmarks.local_cluster import command_from, scratch_folder
from benchmarks.ordinary.allocation import CHAIN, FUNDED
from benchmarks.ordinary.dapps import DEPLOYER, Dapp
from benchmarks.ordinary.loads import FEE_CAP, TIP, Load, Order, Traffic
from cluster import ROOT
from cluster.access.rpc_client import CALLS_PER_BATCH, Call, RpcClient
from cluster.commands.loadtest.funding import POLL_S
from cluster.commands.loadtest.signing import Signed
from cluster.commands.loadtest.workload import CommonFields, Fees, chunks, unsigned
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, Rejected, Unavailable
from quarkparsec.types import Recipient

STAGE_TIMEOUT_S: Final = 900
"""How long a stage of the set-up may take. That runs in true time, where 64 slaves may share two cores."""
_COMMON: Final = CommonFields(CHAIN["chain_id"], Fees(TIP, FEE_CAP))


class DeployedTraffic:
    """A dapp among certain users, who take turns. `min_epoch_ms` and `gas_limit` replace the defaults."""

    def __init__(
        self,
        load: Load,
        dapp: type[Dapp],
        users: Sequence[Recipient],
        min_epoch_ms: int | None,
        gas_limit: int | None = None,
    ) -> None:
        self.load: Final = load
        self.users: Final = users
        self._dapp: Final = dapp(users, is_spread=load.whole is not None)
        self._options: Final = {"--min-epoch-ms": min_epoch_ms, "--gas-limit": gas_limit}
        self._made = 0

    def genesis(self, shards: int, code: Path = ROOT) -> bytes:
        """Return the genesis file. The command in the folder `code` writes it, and so chooses the defaults.

        Raises InvalidInput if it refuses an option.
        """
        words = [f"--chain-id={CHAIN['chain_id']}", f"--producer={CHAIN['producer']}"]
        words += [f"--shards={shards}", f"--fund={data(DEPLOYER.recipient)}=1000000"]
        words += [f"{name}={value}" for name, value in self._options.items() if value is not None]
        with scratch_folder() as folder:
            path = folder / "genesis.json"
            command = [
                *command_from(code, "cluster.commands.new_genesis"),
                *words,
                f"--output={path}",
            ]
            done = subprocess.run(command, capture_output=True, text=True)
            if done.returncode:
                raise InvalidInput(f"new-genesis has failed: {done.stderr.strip()}")
            fields = orjson.loads(path.read_bytes())
        fields["alloc"] |= {data(user): FUNDED for user in self.users}
        return orjson.dumps(fields)

    async def set_up(self, client: RpcClient) -> None:
        """Deploy the dapp. Raises Rejected, Unavailable.

        A stage is sent whole: the load test's small batches would take a block each, and so minutes for the Safes.
        """
        nonces = itertools.count()
        for stage in self._dapp.set_up:
            signed = [DEPLOYER.sign(unsigned(step, next(nonces), _COMMON)) for step in stage]
            try:
                async with asyncio.timeout(STAGE_TIMEOUT_S):
                    receipts = await _receipts_after_sending(client, signed)
            except TimeoutError:
                raise Unavailable(f"the set-up of {self.load.title} takes too long") from None
            if any(receipt["status"] != "0x1" for receipt in receipts):
                raise Rejected(f"the set-up of {self.load.title} failed")

    def next(self) -> Order:
        """Return the next user's transaction."""
        nonce, user = divmod(self._made, len(self.users))
        self._made += 1
        (kind,) = self.load.shares
        return Order(user, kind, unsigned(self._dapp.action(user), nonce, _COMMON))

    def orders(self, count: int) -> list[Order]:
        """Return the next `count` transactions."""
        return [self.next() for _ in range(count)]


async def _receipts_after_sending(client: RpcClient, signed: Sequence[Signed]) -> list[Any]:
    """Send the transactions, and return their receipts. Raises Rejected.

    A cluster that lacks cores misses its deadlines. So what it is unavailable for is asked again.
    """
    for some in chunks(signed, CALLS_PER_BATCH):
        await _results(client, [("eth_sendRawTransaction", [data(sent.raw)]) for sent in some])
    return [
        (await _results(client, [("eth_getTransactionReceipt", [data(sent.hash)])]))[0]
        for sent in signed
    ]


async def _results(client: RpcClient, calls: Sequence[Call]) -> list[Any]:
    """Repeat those of `calls` that have no result yet, and return all results as they come. Raises Rejected."""
    results = []
    while True:
        again = []
        for call, outcome in zip(calls, await client.batch(calls), strict=True):
            if isinstance(outcome, Rejected):
                raise outcome
            if outcome is None or isinstance(outcome, Unavailable):
                again.append(call)
            else:
                results.append(outcome)
        if not (calls := again):
            return results
        await asyncio.sleep(POLL_S)


def traffic_of(
    load: Load,
    shards: int,
    users: Sequence[Recipient],
    min_epoch_ms: int | None = None,
    gas_limit: int | None = None,
) -> Traffic | DeployedTraffic:
    """Return the transaction generator for `load` among `users`. A best case has more contracts for more `shards`."""
    if load.dapp is None:
        fields = {"min_epoch_ms": min_epoch_ms, "gas_limit": gas_limit}
        return Traffic(
            load, shards, users, **{name: own for name, own in fields.items() if own is not None}
        )
    return DeployedTraffic(load, load.dapp, users[: load.dapp.users_max], min_epoch_ms, gas_limit)
