"""Errors as a client sees them: a code, a message, and sometimes data.

Libraries check codes or messages, so both are geth's wherever geth has the same error:

    -32700  the body isn't JSON                        -32000  refused by a rule; see the message
    -32600  not a request, or the batch is too large   -32002  not available now: a deadline or a missing shard
    -32601  no such method                             -32003  the answers of a batch are too large
    -32602  arguments are missing or malformed         -32005  a limit of this server (EIP-1474)
    -32603  a bug in the node; no details              -38026  a limit that execution-apis leaves to the server
    -40100  no token for it, as in Besu; data says why     3   execution reverted; data is the return data
                                                           4   not committed in time; data is the hash (EIP-7966)
                                                           5   waits for a nonce or money; data is the hash
                                                        4444   pruned history; data is the first kept block

eth_simulateV1 has codes of its own, from -38010 to -38026 (shard/calls/simulation.py). A refusal on which commands
act has the data {"reason": its name in `errors.NAMED_REFUSALS`}.
"""

from typing import Final

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.codec.revert_reason import encode_reason, reason_of
from quarkparsec.errors import (
    NAMED_REFUSALS,
    InvalidInput,
    PrunedHistory,
    QuarkparsecError,
    Rejected,
    TooManyResults,
    Unavailable,
)
from quarkparsec.jsonrpc.call_errors import (
    CallFailed,
    ContractElsewhere,
    ExecutionReverted,
    SimulationRefused,
)

PARSE_ERROR: Final = -32700
INVALID_REQUEST: Final = -32600
METHOD_NOT_FOUND: Final = -32601
INVALID_PARAMS: Final = -32602
INTERNAL_ERROR: Final = -32603
SERVER_ERROR: Final = -32000
UNAVAILABLE: Final = -32002
RESPONSE_TOO_LARGE: Final = -32003
LIMIT_EXCEEDED: Final = -32005
CLIENT_LIMIT_EXCEEDED: Final = -38026
UNAUTHORIZED: Final = -40100
REVERTED: Final = 3
TIMED_OUT: Final = 4
NOT_READY: Final = 5
PRUNED_HISTORY: Final = 4444

_NAME_SHOWN_MAX: Final = 80
"""Characters of an unknown method's name that are shown in the message."""


class RpcError(QuarkparsecError):
    """An error in an answer."""

    def __init__(
        self, code: int, message: str, data: str | dict[str, str | int] | None = None
    ) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.data = data


class RangeTooWide(RpcError):
    """The refusal of a search, with a range that works. It has the form that indexers know from Infura."""

    def __init__(self, reason: str, works: range, limit: int | None = None) -> None:
        first, last = quantity(works[0]), quantity(works[-1])
        described: dict[str, str | int] = {"from": first, "to": last}
        super().__init__(
            LIMIT_EXCEEDED,
            f"{reason}. Try with this block range [{first}, {last}].",
            described if limit is None else described | {"limit": limit},
        )
        self.works: Final = works


def invalid_params(reason: str) -> RpcError:
    """Return the error for wrong arguments."""
    return RpcError(INVALID_PARAMS, reason)


def method_not_found(name: str) -> RpcError:
    """Return the error for the unknown method `name`. ethers recognises it by geth's exact message."""
    shown = name[:_NAME_SHOWN_MAX]
    return RpcError(METHOD_NOT_FOUND, f"the method {shown} does not exist/is not available")


def as_rpc_error(error: QuarkparsecError, first_kept: int = 0) -> RpcError | None:
    """Convert an expected `error` to the one that the client gets. Return None if it is a bug in the node.

    `first_kept` is the oldest block of a pruned chain.
    """
    if isinstance(error, RpcError):
        return error
    if isinstance(error, ExecutionReverted):
        reason = revert_message(error.data, error.elsewhere)
        return RpcError(REVERTED, reason, data(revert_data(error.data, error.elsewhere)))
    if isinstance(error, CallFailed) and error.has_data:
        return RpcError(SERVER_ERROR, str(error), "0x")
    if isinstance(error, SimulationRefused):
        return RpcError(error.code, str(error))
    if isinstance(error, PrunedHistory):
        # Only a number: web3.py takes an object or a longer text for the data of a revert.
        oldest = quantity(first_kept) if first_kept else None
        return RpcError(PRUNED_HISTORY, "pruned history unavailable", oldest)
    if isinstance(error, TooManyResults):
        return RpcError(LIMIT_EXCEEDED, str(error))
    if isinstance(error, Unavailable):
        return RpcError(UNAVAILABLE, str(error))
    if isinstance(error, (Rejected, InvalidInput)):
        return RpcError(SERVER_ERROR, str(error), reason_data(error))
    return None


def reason_data(error: QuarkparsecError) -> dict[str, str | int] | None:
    """Return the data that names the reason of `error`; None unless it is among the `NAMED_REFUSALS`."""
    name = type(error).__name__
    return {"reason": name} if name in NAMED_REFUSALS else None


def revert_message(returned: bytes, elsewhere: ContractElsewhere | None = None) -> str:
    """Return `execution reverted`, with the reason in `returned` and the unreachable contract `elsewhere`, if any.

    The latter doesn't exist in geth: the call needs a contract that has another shard key. The caller can't know
    that, so the message explains it.
    """
    told = [reason_of(returned), None if elsewhere is None else _explain_unreachable(elsewhere)]
    reasons = [reason for reason in told if reason is not None]
    return f"execution reverted: {'; '.join(reasons)}" if reasons else "execution reverted"


def revert_data(returned: bytes, elsewhere: ContractElsewhere | None = None) -> bytes:
    """Return the data of a revert error: `returned`, or if that is empty, the explanation of `elsewhere`, encoded as
    `require` would.

    An answer always has data, even if it is empty. ethers then shows the reason in the data, and drops the message.
    """
    return (
        returned
        if returned or elsewhere is None
        else encode_reason(_explain_unreachable(elsewhere))
    )


def _explain_unreachable(elsewhere: ContractElsewhere) -> str:
    return (
        f"{data(elsewhere.recipient)} lives under shard key 0x{elsewhere.shard_key:08x}, "
        f"this call runs under 0x{elsewhere.caller_key:08x}; "
        'see "Where a contract lives" in docs/concepts/contracts.md'
    )
