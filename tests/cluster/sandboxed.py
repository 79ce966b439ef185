"""Calls for sandboxes without a cluster: init codes that run on a genesis state."""

from pathlib import Path

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.errors import Unavailable
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.shard.blocks.genesis import open_shard
from quarkparsec.shard.calls.messages import parameters_of
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId
from quarkparsec.wire.envelope import Message
from quarkparsec.wire.queries import BlockEnvironment, QueryRequest, ReadOnlyCall, UnsignedCall
from tests.cluster.devnet import DEVNET
from tests.runners.assembler import assemble, returning

GENESIS = parse_genesis(DEVNET.read_bytes())
CHAIN = parameters_of(GENESIS)

SEVEN = assemble(f"7 {returning(1)}")
"""Returns 7."""
ENDLESS = assemble("JUMPDEST 0 0 0 0 4 GAS STATICCALL POP 0 JUMP")
"""Calls a precompiled contract forever. Each call is slow for its gas."""
HOARDING = assemble("JUMPDEST 1 GAS TSTORE 0 JUMP")
"""Fills transient storage forever. The EVM's own memory wouldn't do: it is mapped before a call begins."""

NO_LIMIT = 10**12
"""A gas limit so high that only the time limit can end a call, even on a fast machine."""

SENDER = next(
    sender
    for sender in (Recipient(bytes([number]) * RECIPIENT_BYTES) for number in range(99))
    if create_address(sender, 0)[-1] % GENESIS.shard_count == 0
)
"""The home of its first contract is shard 0."""


def fresh_store() -> MemoryStore:
    """Shard 0 at genesis."""
    store = MemoryStore()
    open_shard(store, GENESIS, ShardId(0))
    return store


def creation(
    init_code: bytes, client: str = "somebody", gas_limit: int = NO_LIMIT
) -> ReadOnlyCall:
    """A call that runs init code on shard 0."""
    call = UnsignedCall(SENDER, b"", 0, gas_limit, b"", b"", b"", init_code, [], [], None)
    return ReadOnlyCall(
        0, GENESIS.shard_count, call, BlockEnvironment(0, 1, b"", bytes(32), bytes(32)), client
    )


async def no_other_shard(query: object) -> Message:
    """For calls that need nothing of other shards."""
    assert isinstance(query, QueryRequest)
    raise Unavailable(f"shard {query.shard_id} is away")


def sandbox_pids(parent: int) -> list[int]:
    """The children of a process."""
    return [int(pid) for pid in Path(f"/proc/{parent}/task/{parent}/children").read_text().split()]
