"""Payments from Safes of one factory. Safe's bytecode has its own licence, so it is fetched from npm."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Final

from benchmarks.npm import bytecode_in, packed
from benchmarks.workloads.deploying import (
    CREATION_GAS,
    calldata,
    create,
    last_address,
    words,
)
from cluster.commands.loadtest.workload import (
    VALUE,
    Action,
    Population,
    Script,
    Stage,
    Workload,
    spread_senders,
)
from quarkparsec.chain.creation import PLACEMENT, create2_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Recipient, ShardId, home_key

PACKAGE: Final = "@safe-global/safe-contracts@1.4.1"
OPENING_GAS: Final = 400_000
SAVINGS: Final = 10**12
"""The wei in each Safe."""
SENT_BY_OWNER: Final = b"\1"
"""The type of signature that is valid because the owner is the caller."""


@dataclass(frozen=True)
class Safes(Workload):
    """Each sender owns a Safe, and has it pay accounts of the sender's shard. All Safes run one contract's code."""

    anywhere: bool = False
    """Whether a Safe gets its key from the hash of its creation, and not from its owner's home."""
    safe_of: Mapping[Recipient, Recipient] = field(default_factory=dict)
    """The Safe of each owner, after the set-up."""

    name = "Safes"
    gas_limit = 150_000

    def senders(self, count: int, shards: Sequence[ShardId]) -> dict[ShardId, int]:
        return spread_senders(count, shards, 1)

    def set_up_gas(self, senders: int) -> int:
        return 2 * CREATION_GAS + senders * (OPENING_GAS + self.gas_limit)

    async def set_up(self, stage: Stage) -> Workload:
        funder = next(iter(stage.funders.values()))
        singleton, factory = await create(stage, [(funder, code) for code in creation_codes()])
        owners = [sender.recipient for sender in stage.senders]
        receipts = await stage.carry_out(
            [(funder, self._opening(factory, singleton, owner)) for owner in owners]
        )
        safes = [last_address(receipt["logs"][0]["address"]) for receipt in receipts]
        await stage.carry_out([(funder, Action(safe, self.gas_limit, SAVINGS)) for safe in safes])
        return replace(self, safe_of=dict(zip(owners, safes, strict=True)))

    def script(self, shard_id: ShardId, population: Population) -> Script:
        owner = population.sender
        if owner is None:
            raise InvalidInput("a script for a Safe needs a sender")

        def pay(_: int, source: random.Random) -> Action:
            call = execution(owner, source.choice(population.senders[shard_id]), VALUE)
            return Action(self.safe_of[owner], self.gas_limit, call=call)

        return pay

    def _opening(self, factory: Recipient, singleton: Recipient, owner: Recipient) -> Action:
        place = PLACEMENT if self.anywhere else (PLACEMENT, home_key(owner))
        return Action(factory, OPENING_GAS, call=opening(singleton, owner), listed=(place,))


def creation_codes() -> tuple[bytes, bytes]:
    """Return the singleton's code, which all Safes run, and the factory's."""
    return code_of("Safe.sol/Safe"), code_of("proxies/SafeProxyFactory.sol/SafeProxyFactory")


def opening(singleton: Recipient, owner: Recipient) -> bytes:
    """Return calldata for the factory, which creates a Safe with this one owner."""
    head = calldata("createProxyWithNonce(address,bytes,uint256)", singleton, 3 * 32, 0)
    return head + _sized(_setup(owner))


def address_of(factory: Recipient, singleton: Recipient, owner: Recipient) -> Recipient:
    """Return the Safe that `opening` creates."""
    salt = int.from_bytes(keccak(words(keccak(_setup(owner)), 0)))
    code = code_of("proxies/SafeProxy.sol/SafeProxy") + words(singleton)
    return create2_address(factory, salt, code)


def _setup(owner: Recipient) -> bytes:
    signature = "setup(address[],uint256,address,bytes,address,address,uint256,address)"
    owners_offset, threshold, data_offset = 8 * 32, 1, 10 * 32
    head = calldata(signature, owners_offset, threshold, 0, data_offset, 0, 0, 0, 0)
    return head + words(1, owner) + _sized(b"")


def execution(owner: Recipient, to: Recipient, value: int, call: bytes = b"") -> bytes:
    """Return calldata that a Safe's owner sends.

    Given no gas limit and no gas price, the Safe reverts if its call fails.
    """
    signature = "execTransaction(address,uint256,bytes,uint8,uint256,uint256,uint256,address,address,bytes)"
    data_offset, content = 10 * 32, _sized(call)
    signatures_offset = data_offset + len(content)
    head = calldata(signature, to, value, data_offset, 0, 0, 0, 0, 0, 0, signatures_offset)
    return head + content + _sized(words(owner, 0) + SENT_BY_OWNER)


def _sized(content: bytes) -> bytes:
    return words(len(content)) + content + bytes(-len(content) % 32)


@cache
def code_of(name: str) -> bytes:
    """Return the creation code of one of Safe's contracts."""
    archive = packed(
        PACKAGE, without_npm="Safe's contracts come from npm; install Node.js with npm"
    )
    return bytecode_in(archive, f"build/artifacts/contracts/{name}.json")
