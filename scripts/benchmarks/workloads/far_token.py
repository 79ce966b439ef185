"""Payments with a token on the first shard, from senders on the last. No two senders touch the same slot of it.

If they call the token, its shard executes the calls. If they call a forwarder on their own shard, that shard
executes them, and the token's shard only locks, lends, takes back, hashes and writes the slots. The second way shows
what would be left for that shard if calls of a popular contract ran on many shards.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from benchmarks.assembler import assemble
from cluster.commands.loadtest import token
from cluster.commands.loadtest.payments import issue
from cluster.commands.loadtest.workload import (
    VALUE,
    Action,
    ByShard,
    Contract,
    Population,
    Script,
    Workload,
)
from quarkparsec.runners.evm.instructions.opcodes import CALLER, ORIGIN, PUSH0, PUSH32
from quarkparsec.types import RECIPIENT_BYTES, Recipient, ShardId

PAYEES: Final = 10
"""The payees of each sender. Together they are about as many as other loads have on two shards."""

_FORWARD: Final = assemble(
    "PUSH0 SLOAD 1 ADD PUSH0 SSTORE "
    "68 PUSH0 PUSH0 CALLDATACOPY PUSH0 PUSH0 68 PUSH0 PUSH0 68 CALLDATALOAD GAS CALL ISZERO 0 JUMPI"
)
"""Passes a transfer on to the token whose address follows it. If that fails, so does the jump. It counts its
calls, since they would run in the token's shard if they wrote only there."""

FORWARDER: Final = Contract(
    assemble(f"0x{_FORWARD.hex()} 0 MSTORE {len(_FORWARD)} {32 - len(_FORWARD)} RETURN"),
    token.DEPLOY_GAS,
)


@dataclass(frozen=True)
class FarToken(Workload):
    """A load for two shards."""

    lends: bool
    gas_limit = 3 * token.TRANSFER_GAS
    """Runs that end for lack of a slot are paid for, too."""

    @property
    def name(self) -> str:
        return f"a token on another shard, which {'lends' if self.lends else 'executes'}"

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return {shards[0]: 0, shards[-1]: count}

    def contract(self, shard_id: ShardId, senders: ByShard) -> Contract | None:
        if shard_id == max(senders):
            return FORWARDER
        return issue(senders[max(senders)])._replace(
            creation_code=_with_origin(token.CREATION_CODE)
        )

    def script(self, shard_id: ShardId, population: Population) -> Script:
        (_, far), (_, forwarder) = sorted(population.contracts.items())
        payees: list[Recipient] = []

        def pay(nonce: int, source: random.Random) -> Action:
            if nonce < PAYEES:
                payees.append(Recipient(source.randbytes(RECIPIENT_BYTES)))
            call = token.transfer_call(payees[nonce % PAYEES], VALUE) + far.rjust(32, b"\0")
            return Action(forwarder if self.lends else far, self.gas_limit, call=call)

        return pay


def _with_origin(code: bytes) -> bytes:
    """The code with tx.origin for msg.sender. Otherwise all forwarded calls would share the forwarder's balance."""
    changed, position = bytearray(code), 0
    while position < len(code):
        opcode = code[position]
        if opcode == CALLER:
            changed[position] = ORIGIN
        position += 1 + (opcode - PUSH0 if PUSH0 <= opcode <= PUSH32 else 0)
    return bytes(changed)
