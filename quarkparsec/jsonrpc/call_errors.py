"""The errors with which a call or a simulation fails at a `Node`. `rpc_error` converts them for clients."""

from typing import NamedTuple

from quarkparsec.errors import Rejected
from quarkparsec.types import Recipient, ShardKey


class ContractElsewhere(NamedTuple):
    """A contract that a call needed but couldn't reach, because its shard key is another one."""

    recipient: Recipient
    shard_key: ShardKey
    caller_key: ShardKey


class ExecutionReverted(Rejected):
    """A call ran and reverted. `data` is its return data."""

    def __init__(self, data: bytes, elsewhere: ContractElsewhere | None = None) -> None:
        super().__init__("execution reverted")
        self.data = data
        self.elsewhere = elsewhere
        """The likely reason, if the contract rule hid a contract with another shard key."""


class CallFailed(Rejected):
    """A call ran and failed for another reason (out of gas, invalid opcode, …), with geth's message."""

    def __init__(self, reason: str, *, has_data: bool = False) -> None:
        super().__init__(reason)
        self.has_data = has_data
        """Whether the JSON-RPC error gets a `data` field, which is "0x"."""


class SimulationRefused(Rejected):
    """A block or a call of a simulation has broken a rule that has a code of its own."""

    def __init__(self, code: int, reason: str) -> None:
        super().__init__(reason)
        self.code = code
