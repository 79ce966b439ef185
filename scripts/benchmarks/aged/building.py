"""Builds an aged chain: the stopped data directory of an ordinary archive cluster with four shards.

The data is real. Every transaction is signed and executed, and the core's own builders make the blocks, receipts,
states and rows, so an audit passes. It is quick because one process writes all databases, as on a development
chain, without pools, messages or syncs.

The traffic is made up. There is a block each second, and most are empty. The others have an airdrop, and a token
transfer or a payment. Nearly all logs are the airdrops' Transfer events, behind which there are no balances, so the
state stays small. All transactions are calls of lane 2. The chain has no heartbeat, so it is idle while it is
measured.
"""

import random
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final, NamedTuple

import orjson

from benchmarks.aged import accounts
from benchmarks.aged.accounts import OWNER, RARE_SENDER, SENDERS, SHARDS
from benchmarks.local_cluster import ETHER, running_cluster, scratch_folder
from benchmarks.results import console
from cluster.bus.identity import load_identity
from cluster.commands.loadtest import token
from cluster.commands.loadtest.signing import CREATION, DynamicFeeTransaction, Wallet
from cluster.configuration.cluster_file import CONFIG_FILE
from cluster.configuration.genesis_file import DEVNET
from cluster.development.disks import FolderDisks
from cluster.runtime.engine import start_engine
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.development.databases import DevDatabases
from quarkparsec.development.sequencer import Sealed, Sequencer
from quarkparsec.errors import InvalidInput, invariant
from quarkparsec.jsonrpc.next_block import empty_block, plan_after
from quarkparsec.root.epoch_plan import EpochPlan
from quarkparsec.shard.candidate import Candidate
from quarkparsec.types import Recipient, home_key
from quarkparsec.wire.development import Settings

BUSY_EVERY: Final = 25
"""One in this many blocks has transactions."""
LOGS_PER_BLOCK: Final = 5
"""The average over all blocks."""
LOGS_PER_HOLDER: Final = 20
"""The average. A longer chain has more holders, so a search for some has as many results on any."""
RARE_CALLS: Final = 5
"""Calls of the rare contract, spread evenly over the chain."""
BLOCKS_MIN: Final = BUSY_EVERY * RARE_CALLS

SIZE_FILE: Final = "aged.json"
"""Written last, beside the data directory. A chain without it is unfinished."""

_GAS: Final = 2_000_000
_TIP: Final = 10**6
_SHOWN_EVERY: Final = 10_000


class AgedChain(NamedTuple):
    """A chain that has been built."""

    data_dir: Path
    blocks: int
    transactions: int
    logs: int
    build_cpu_s: float


class _Action(NamedTuple):
    sender: Wallet
    to: bytes
    data: bytes = b""
    value: int = 0


def aged_chain(folder: Path, blocks: int) -> AgedChain:
    """Return the chain of `blocks` blocks in `folder`, and build it if missing. Raises InvalidInput, Unavailable."""
    place = folder / str(blocks)
    data_dir = place / "data"
    if not (place / SIZE_FILE).exists():
        if place.exists():
            raise InvalidInput(f"{place} has an unfinished chain, or something else: delete it")
        (place / SIZE_FILE).write_bytes(orjson.dumps(_build(data_dir, blocks)))
    return AgedChain(data_dir, **orjson.loads((place / SIZE_FILE).read_bytes()))


def rare_blocks(blocks: int) -> list[int]:
    """Return the blocks with a rare call. The call is their second transaction, and the airdrop the third."""
    busy = blocks // BUSY_EVERY
    turns = [1 + (2 * call + 1) * busy // (2 * RARE_CALLS) for call in range(RARE_CALLS)]
    return [BUSY_EVERY * turn for turn in turns]


def _build(data_dir: Path, blocks: int) -> dict[str, float]:
    """Build a chain of `blocks` blocks in `data_dir`, and return its size and the CPU time that it took."""
    with scratch_folder() as folder:
        genesis = _write_genesis(folder, int(time.time()) - blocks)
        with running_cluster(
            None, 2, "--genesis", str(genesis), data_dir=data_dir, wait_for_idle=False
        ):
            pass  # the launcher has made the data directory
    identity, began_s = load_identity(data_dir / CONFIG_FILE), time.process_time()
    start_engine()
    with (
        closing(FolderDisks(data_dir, identity.config.masters[0].name)) as disks,
        console.status("") as status,
    ):
        writer = _Writer(identity.genesis, DevDatabases(identity.genesis, disks))
        for number, actions in enumerate(_traffic(blocks), 1):
            writer.add(actions)
            if number % _SHOWN_EVERY == 1:
                status.update(f"building block {number:,} of {blocks:,}")
        writer.databases.sync()
    return {
        "blocks": blocks,
        "transactions": writer.nonces.total(),
        "logs": writer.logs,
        "build_cpu_s": time.process_time() - began_s,
    }


def _write_genesis(folder: Path, timestamp: int) -> Path:
    genesis = orjson.loads(DEVNET.read_bytes())
    genesis |= {"shard_count": SHARDS, "timestamp": hex(timestamp), "heartbeat_ms": 0}
    for wallet in (OWNER, RARE_SENDER, *SENDERS):
        genesis["alloc"][data(wallet.recipient)] = {"balance": hex(10**6 * ETHER)}
    for recipient, code in accounts.CODES.items():
        genesis["alloc"][data(recipient)] = {"code": data(code)}
    path = folder / "genesis.json"
    path.write_bytes(orjson.dumps(genesis))
    return path


def _traffic(blocks: int) -> Iterator[Sequence[_Action]]:
    """Yield the transactions of each block from 1 on."""
    rng = random.Random(0)  # noqa: S311 - who pays whom is no secret
    holders = list(map(accounts.holder, range(blocks * LOGS_PER_BLOCK // LOGS_PER_HOLDER)))
    rare = rare_blocks(blocks)
    mint = token.mint_call([sender.recipient for sender in SENDERS], 10**6 * ETHER)
    yield [_Action(OWNER, CREATION, token.CREATION_CODE), _Action(OWNER, accounts.TOKEN, mint)]
    for number in range(2, blocks + 1):
        turn, rest = divmod(number, BUSY_EVERY)
        if rest:
            yield ()
            continue
        dropper, payer, payee = rng.sample(SENDERS, 3)
        chosen = rng.choices(holders, k=BUSY_EVERY * LOGS_PER_BLOCK)
        actions = [
            _Action(payer, accounts.TOKEN, token.transfer_call(payee.recipient, ETHER))
            if turn % 2
            else _Action(payer, payee.recipient, value=ETHER)
        ]
        if number in rare:
            chosen[-1] = accounts.RARE_HOLDER
            actions.append(_Action(RARE_SENDER, accounts.ROUTER))
        yield [*actions, _Action(dropper, rng.choice(accounts.AIRDROPS), b"".join(chosen))]


class _Writer:
    """Adds blocks to the databases of a stopped cluster."""

    def __init__(self, genesis: Genesis, databases: DevDatabases) -> None:
        invariant(databases.head.number == 0, "a chain without a heartbeat begins empty")
        self._genesis: Final = genesis
        self._settings: Final = Settings()
        self.databases: Final = databases
        self.nonces: Final = Counter[Recipient]()
        self.logs = 0

    def add(self, actions: Sequence[_Action]) -> None:
        """Add a block, a second after the last one."""
        head = self.databases.head
        plan = plan_after(head, self._genesis.rules, 0, self._settings)
        sealed = (
            self._run(plan, actions) if actions else Sealed(empty_block(head, plan), {}, {}, ())
        )
        self.databases.commit(sealed, {})

    def _run(self, plan: EpochPlan, actions: Sequence[_Action]) -> Sealed:
        databases = self.databases
        sequencer = Sequencer(
            self._genesis, databases.states, databases.head, plan, databases.chain.hash_of
        )
        for action in actions:
            failed = sequencer.run(self._sign(action, plan))
            invariant(failed is None, f"every transaction is valid: {failed}")
        sealed = sequencer.seal()
        invariant(not sealed.failures, "every transaction succeeds")
        self.logs += sum(block.summary.log_count for block in sealed.shards.values())
        return sealed

    def _sign(self, action: _Action, plan: EpochPlan) -> Candidate:
        sender = action.sender.recipient
        unsigned = DynamicFeeTransaction(
            self._genesis.chain_id,
            self.nonces[sender],
            _TIP,
            plan.base_fee + _TIP,
            _GAS,
            action.to,
            action.value,
            action.data,
        )
        self.nonces[sender] += 1
        return Candidate(decode_transaction(action.sender.sign(unsigned).raw), home_key(sender))
