"""The load of the last minute, as `qp_getLoad` shows it."""

from quarkparsec.codec.quantities import data
from quarkparsec.jsonrpc.answers.qp import ContractLoad, Load, SlotLoad
from quarkparsec.root.load.divisibility import slot_name
from quarkparsec.types import RECIPIENT_BYTES
from quarkparsec.wire.load import BusyContract, BusySlot, LoadReport


def load_view(report: LoadReport) -> Load:
    """Describe the limit, the advice and the busiest contracts in `report`. Percentages are shares of the time of all
    calls.
    """
    total_us = max(1, sum(row.time_us for row in report.contracts))
    return Load(
        limit=str(report.limit),
        advice=report.advice,
        calls=sum(row.calls for row in report.contracts),
        payments=report.payments,
        busy_seconds=round(report.busy_ms / 1_000),
        contracts=[_contract_view(row, total_us) for row in report.contracts],
    )


def _contract_view(row: BusyContract, total_us: int) -> ContractLoad:
    return ContractLoad(
        address=_or_null(row.contract),
        calls=row.calls,
        microseconds=row.time_us,
        percent=round(100 * row.time_us / total_us),
        shards=list(row.shards),
        slot=None if row.slot is None else _slot_view(row.slot, total_us),
    )


def _slot_view(slot: BusySlot, total_us: int) -> SlotLoad:
    return SlotLoad(
        address=data(slot.key[:RECIPIENT_BYTES]),
        key=_or_null(slot.key[RECIPIENT_BYTES:]),
        holder=_or_null(slot.holder),
        percent=round(100 * slot.time_us / total_us),
        name=slot_name(slot.key, slot.holder),
    )


def _or_null(value: bytes) -> str | None:
    return data(value) if value else None
