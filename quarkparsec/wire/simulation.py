"""Calls that build on each other, in blocks that nobody commits (eth_simulateV1), and their results."""

import msgspec

from quarkparsec.types import Gas, Hash32, Recipient
from quarkparsec.wire.amounts import Amount
from quarkparsec.wire.overrides import Overrides
from quarkparsec.wire.queries import AtKey, BlockEnvironment, BusMessage, UnsignedCall


class PlannedCall(msgspec.Struct, frozen=True, array_like=True):
    """One call. Its gas limit is only an upper bound."""

    call: UnsignedCall
    nonce: int | None
    """The call's nonce; None takes the sender's next one."""
    gas_limit: int | None
    """The call's gas limit; None takes what is left of the block."""


class PlannedBlock(msgspec.Struct, frozen=True, array_like=True):
    """One block. Its overrides apply before its calls."""

    overrides: Overrides
    calls: tuple[PlannedCall, ...]


class Simulate(AtKey, frozen=True, rename={"environment": "upon"}):
    """Run blocks of calls on the state after an epoch: Simulated."""

    blocks: tuple[PlannedBlock, ...]
    environment: BlockEnvironment
    client: str
    """The client that asks. Clients take turns."""
    parent: bytes
    """The encoded header of the root block before the first one."""
    base_fee: Amount
    """The base fee after that block."""
    validates: bool
    """Whether nonces and fees must be right, as in a transaction."""
    traces_transfers: bool
    """Whether there is a log for each payment."""
    upcoming: tuple[bytes, ...] = ()
    """The encoded changes of rules that are recorded for blocks after the first one."""


class SimulatedCall(msgspec.Struct, frozen=True, array_like=True):
    """A call and its result. `error` is "" for success."""

    raw: bytes
    """The call as a transaction whose signature is 0."""
    sender: Recipient
    output: bytes
    gas_used: Gas
    gas_before_refund: Gas
    error: str
    logs: tuple[tuple[Recipient, tuple[Hash32, ...], bytes], ...]
    """The contract, topics and data of each."""


class SimulatedBlock(msgspec.Struct, frozen=True, array_like=True):
    """A block and the results of its calls."""

    header: bytes
    calls: tuple[SimulatedCall, ...]


class BrokenRule(msgspec.Struct, frozen=True, array_like=True, rename={"reason": "words"}):
    """What a block or a call has done wrong. Execution-apis has a code for each rule."""

    code: int
    reason: str


class Simulated(BusMessage, frozen=True):
    """All blocks, including those that fill gaps between the planned ones; none if one breaks a rule."""

    blocks: tuple[SimulatedBlock, ...]
    broken_rule: BrokenRule | None = None


SimulationMessage = Simulate | Simulated
