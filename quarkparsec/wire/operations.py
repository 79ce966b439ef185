"""What operators ask the master through the admin port: to change the rules, the number of shards, or which slave
has which shard, to trust its clock, and to clear the pools.

A split and a change of rules are answered once a root block has them. The other operations are answered at once, with
the moves that they begin; ReadMoves reports their progress. An operation that is answered with Rejected has changed
nothing.
"""

import msgspec

from quarkparsec.types import Recipient, ShardId, ShardKey
from quarkparsec.wire.autopilot import AutopilotSettings
from quarkparsec.wire.moves import MoveStage
from quarkparsec.wire.queries import BusMessage


class Reshard(BusMessage, frozen=True):
    """Split every shard, to get this number of shards: Resharded."""

    shard_count: int


class Resharded(BusMessage, frozen=True):
    """The root block that has split the shards, and their new number."""

    epoch: int
    shard_count: int


class ChangeRules(BusMessage, frozen=True):
    """Record a change of the chain's rules in the next root block: RulesChanged."""

    change: bytes
    """An encoded `chain.rules.RuleChange`. Block 0 stands for the earliest one that is possible."""

    is_dry_run: bool = False
    """Whether the master only checks the change."""


class RulesChanged(BusMessage, frozen=True):
    """The rules of the block from which a change holds, without the change and with it. Both are encoded."""

    block: int
    before: bytes
    after: bytes
    proposal: str = ""
    """The text that the chain's members sign to approve the change; "" if it has none."""


class ReadClock(BusMessage, frozen=True):
    """Report the master's clock and the chain's time: ClockStatus."""


class ConfirmClock(BusMessage, frozen=True):
    """Trust the master's wall clock: ClockStatus."""

    seen_ms: int | None = None
    """The time that the operator has seen there, if that is to be checked."""


class ClockStatus(BusMessage, frozen=True):
    """Two times, in milliseconds since 1970."""

    clock_ms: int
    chain_ms: int
    warning: str
    """What is wrong with them, and what to do; "" if nothing is."""


class MakeReady(BusMessage, frozen=True):
    """From the master to a slave: prepare for a split of the slave's shards, so that it is quick: Nothing."""


class MoveShard(BusMessage, frozen=True):
    """Move a shard to another slave: Moves."""

    shard_id: ShardId
    slave: str
    instead_of: str = ""
    """The slave whose replica moves. Without one, `slave` gets the shard to lead."""


class SetAutopilot(BusMessage, frozen=True):
    """Change those settings of the autopilot that aren't None: Moves."""

    is_on: bool | None = None
    max_shards: int | None = None
    replace_after_ms: int | None = None
    copy_mb_per_s: int | None = None

    def applied_to(self, settings: AutopilotSettings) -> AutopilotSettings:
        """Return the settings with this change."""
        given = {
            name: value
            for name, value in msgspec.structs.asdict(self).items()
            if value is not None
        }
        return msgspec.structs.replace(settings, **given)


class SpreadContract(BusMessage, frozen=True):
    """Spread an existing contract: Moves, once a block has begun."""

    contract: Recipient
    shard_key: ShardKey


class ExemptContract(BusMessage, frozen=True):
    """Keep a contract from being spread, or allow that again: Moves."""

    contract: Recipient
    is_exempt: bool


class AddSlave(BusMessage, frozen=True):
    """Add a running slave to the cluster. It listens at this address: Moves."""

    name: str
    host: str
    port: int


class RemoveSlave(BusMessage, frozen=True):
    """Move all shards of a slave to others, then remove it from the cluster: Moves."""

    name: str
    host_leaves: bool = False
    """Whether the other slaves of its host will leave, too, and so get nothing."""


class ReadMoves(BusMessage, frozen=True):
    """Report the current move and the last ones: Moves."""


class MoveView(msgspec.Struct, frozen=True, array_like=True, rename={"reason": "words"}):
    """A move, current or finished."""

    shard_id: ShardId
    source: str
    target: str
    stage: MoveStage
    reason: str
    """Why it has failed, if it has."""
    rows: int
    """The number of rows that the target has."""
    size_bytes: int
    total_bytes: int
    began_ms: int
    changed_ms: int
    """The time of the last report."""


class DrainView(msgspec.Struct, frozen=True, array_like=True, rename={"reason": "words"}):
    """A slave that is being removed."""

    name: str
    is_over: bool
    reason: str
    """Why it can't be removed, if it can't."""


class Moves(BusMessage, frozen=True):
    """The last moves, with the current ones at the end, and the last slave whose removal was requested."""

    moves: list[MoveView]
    drain: DrainView | None


class ClearPools(BusMessage, frozen=True):
    """Drop the waiting transactions of one sender, or of all: Cleared.

    A slave drops them. The master tells all gateways not to offer them again.
    """

    sender: Recipient | None


class Cleared(BusMessage, frozen=True):
    """How many transactions a process has dropped."""

    count: int = 0


class PoolsCleared(BusMessage, frozen=True):
    """The master's notice to gateways that the pools were cleared, of one sender or of all."""

    sender: Recipient | None
    age_ms: int = 0
    """How long ago that was. A gateway that connects may have missed it."""


AutopilotOrder = SetAutopilot | SpreadContract | ExemptContract
Operation = MoveShard | AddSlave | RemoveSlave | ReadMoves | AutopilotOrder
ClockOrder = ReadClock | ConfirmClock
OperationMessage = (
    Operation
    | Moves
    | Reshard
    | Resharded
    | MakeReady
    | ChangeRules
    | RulesChanged
    | ClockOrder
    | ClockStatus
    | ClearPools
    | Cleared
    | PoolsCleared
)
