"""A dapp's load on a chain of `new-genesis`, whose genesis file gives the accounts nothing but ether."""

import itertools
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import orjson

from benchmarks.local_cluster import command_from, scratch_folder
from benchmarks.ordinary.allocation import CHAIN, FUNDED
from benchmarks.ordinary.dapps import DEPLOYER, Dapp
from benchmarks.ordinary.loads import FEE_CAP, TIP, Load, Order, Traffic
from cluster import ROOT
from cluster.access.rpc_client import RpcClient
from cluster.commands.loadtest.funding import POLL_S
from cluster.commands.loadtest.workload import CommonFields, Fees, unsigned
from cluster.commands.sending.node_queries import wait_for_receipt
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import Recipient

SET_UP_TIMEOUT_S: Final = 600
"""How long a transaction of the set-up may take. 64 slaves may share two cores meanwhile."""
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
            await client.all(
                ("eth_sendRawTransaction", [data(transaction.raw)]) for transaction in signed
            )
            for transaction in signed:
                receipt = await wait_for_receipt(
                    client, transaction.hash, POLL_S, SET_UP_TIMEOUT_S
                )
                if receipt["status"] != "0x1":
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
