"""Finds the access list with which a call finds everything warm (eth_createAccessList, EIP-2930).

Being warm changes what instructions cost, and so perhaps what the code does. So the call is repeated with the list
that it has produced, until the list doesn't grow any more. What is warm anyway isn't listed: sender, target,
precompiled contracts, coinbase, and accounts that delegate with this transaction. But their slots are.

*The order decides where a new contract lives.* A creation gets the shard key of the first contract in its access list
(gateway/routing.py). So contracts come first, and among them the one of which the call uses the most slots. Entries
that the caller has given stay in front, because it may have chosen the key with them.
"""

from __future__ import annotations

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
    """The access list, and the result of the call with it. Raises the same errors as `call`.

    Without `buys_gas`, the sender keeps its ether for the call's payments, as in an estimate's run with plenty.
    """

    def run(call: CallMessage) -> CallResult:
        bought = call.gas_limit if buys_gas else 0
        return call_with_effects(journal, call, block, out_of_time, bought).result

    warm = _warm_anyway(journal, wanted, block)
    listed: Accesses = {}
    for recipient, slots in wanted.access_list:
        listed.setdefault(recipient, set()).update(slots)
    given = {recipient: place for place, recipient in enumerate(listed)}
    wanted = wanted._replace(access_list=_in_order(journal, listed, given))
    result = run(wanted)
    while _grows(listed, result.accessed, warm):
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
    """A call's gas plus the price of its new entries, as far as the sender can pay. An estimate lacks that."""
    before, after = (intrinsic_and_floor_gas(each, block.fork)[0] for each in (wanted, longer))
    most: int = GAS_UNLIMITED
    if buys_gas and wanted.max_fee_per_gas:
        most = min(most, (available(journal, wanted) - wanted.value) // wanted.max_fee_per_gas)
    return Gas(min(wanted.gas_limit + after - before, most))


def _warm_anyway(journal: Journal, wanted: CallMessage, block: BlockContext) -> set[bytes]:
    target = wanted.to or create_address(wanted.sender, journal.entry(wanted.sender).nonce)
    authorities = (each.authority() or b"" for each in wanted.authorizations)
    return {wanted.sender, target, *PRECOMPILES[block.fork], *authorities}


def _grows(listed: Accesses, accessed: Iterable[bytes], warm: set[bytes]) -> bool:
    """Add what a call has accessed, and say whether any of it is new."""
    size = len(listed), sum(map(len, listed.values()))
    for key in accessed:
        recipient, slot = Recipient(key[:RECIPIENT_BYTES]), Slot(key[RECIPIENT_BYTES:])
        if slot:
            listed.setdefault(recipient, set()).add(slot)
        elif recipient not in warm:
            listed.setdefault(recipient, set())
    return size != (len(listed), sum(map(len, listed.values())))


def _in_order(journal: Journal, listed: Accesses, given: Mapping[Recipient, int]) -> AccessList:
    def rank(recipient: Recipient) -> tuple[int, bool, int, Recipient]:
        place = given.get(recipient, len(given))
        return place, not journal.has_code(recipient), -len(listed[recipient]), recipient

    return tuple([(each, tuple(sorted(listed[each]))) for each in sorted(listed, key=rank)])
