"""Finds the access list with which a call finds everything warm (eth_createAccessList, EIP-2930).

Being warm changes what instructions cost, and so perhaps what the code does. So the call is repeated with the list
that it has produced, until the list doesn't grow any more. What is warm anyway isn't listed: sender, target,
precompiled contracts, coinbase, and accounts that delegate with this transaction. But their slots are.

*The order decides where a new contract lives.* A creation gets the shard key of the first contract in its access list
(jsonrpc/gateway/routing.py). So contracts come first, and among them the one of which the call uses the most slots.
Entries that the caller has given stay in front, because it may have chosen the key with them.
"""

from collections.abc import Callable, Iterable, Mapping

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.fees import intrinsic_and_floor_gas
from quarkparsec.chain.fork import PRECOMPILES
from quarkparsec.chain.transaction import AccessList
from quarkparsec.operator_limits import GAS_UNLIMITED
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage
from quarkparsec.runners.evm.call import CallResult, available, call_with_effects
from quarkparsec.state.journal import Journal
from quarkparsec.types import RECIPIENT_BYTES, Gas, Recipient, Slot

Accesses = dict[Recipient, set[Slot]]


def list_accesses(
    journal: Journal,
    wanted: CallMessage,
    block: BlockContext,
    out_of_time: Callable[[], bool],
    *,
    buys_gas: bool = True,
) -> tuple[AccessList, CallResult]:
    """Find the access list for the call `wanted`, by repeating the call until the list stops growing. Return the
    list, and the result of the call with it. Raises the same errors as `call`.

    Without `buys_gas`, the sender isn't charged for gas, so all its ether is available for the call's payments.
    """

    def run(call: CallMessage) -> CallResult:
        bought = call.gas_limit if buys_gas else 0
        return call_with_effects(journal, call, block, out_of_time, bought).result

    warm = _initially_warm(journal, wanted, block)
    listed: Accesses = {}
    for recipient, slots in wanted.access_list:
        listed.setdefault(recipient, set()).update(slots)
    given = {recipient: place for place, recipient in enumerate(listed)}
    wanted = wanted._replace(access_list=_in_order(journal, listed, given))
    result = run(wanted)
    while _add_accesses(listed, result.accessed, warm):
        longer = wanted._replace(access_list=_in_order(journal, listed, given))
        if result.error is None:
            longer = longer._replace(
                gas_limit=_gas_for(journal, wanted, longer, block, buys_gas=buys_gas)
            )
        wanted, result = longer, run(longer)
    return wanted.access_list, result


def _gas_for(
    journal: Journal,
    wanted: CallMessage,
    longer: CallMessage,
    block: BlockContext,
    *,
    buys_gas: bool,
) -> Gas:
    """Return `wanted`'s gas limit plus the intrinsic gas of the entries that `longer` adds, capped by what the
    sender can pay. An estimate doesn't include that gas.
    """
    before, after = (
        intrinsic_and_floor_gas(message, block.fork)[0] for message in (wanted, longer)
    )
    most: int = GAS_UNLIMITED
    if buys_gas and wanted.max_fee_per_gas:
        most = min(most, (available(journal, wanted) - wanted.value) // wanted.max_fee_per_gas)
    return Gas(min(wanted.gas_limit + after - before, most))


def _initially_warm(journal: Journal, wanted: CallMessage, block: BlockContext) -> set[bytes]:
    target = wanted.to or create_address(wanted.sender, journal.entry(wanted.sender).nonce)
    authorities = (authorization.authority() or b"" for authorization in wanted.authorizations)
    return {wanted.sender, target, *PRECOMPILES[block.fork], *authorities}


def _add_accesses(listed: Accesses, accessed: Iterable[bytes], warm: set[bytes]) -> bool:
    """Add the `accessed` keys to `listed`, except for accounts in `warm`. Returns whether any key was new."""
    size = len(listed), sum(map(len, listed.values()))
    for key in accessed:
        recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
        if slot:
            listed.setdefault(recipient, set()).add(slot)
        elif recipient not in warm:
            listed.setdefault(recipient, set())
    return size != (len(listed), sum(map(len, listed.values())))


def _in_order(journal: Journal, listed: Accesses, given: Mapping[Recipient, int]) -> AccessList:
    """Return `listed` as an access list: first the entries that the caller has `given`, then contracts, those with
    the most slots first. The first contract decides in which shard a creation lives."""

    def rank(recipient: Recipient) -> tuple[int, bool, int, Recipient]:
        place = given.get(recipient, len(given))
        return place, not journal.has_code(recipient), -len(listed[recipient]), recipient

    return tuple(
        [(recipient, tuple(sorted(listed[recipient]))) for recipient in sorted(listed, key=rank)]
    )
