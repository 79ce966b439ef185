"""The load of the last minute, as `qp_getLoad` shows it."""

from __future__ import annotations

from typing import Any

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.root.load.divisibility import slot_name
from quarkparsec.types import RECIPIENT_BYTES
from quarkparsec.wire.load import BusyContract, BusySlot, LoadReport


def load_view(report: LoadReport) -> dict[str, Any]:
    """The limit, the advice and the busiest contracts. Percentages are shares of the time of all calls."""
    total_us = max(1, sum(each.time_us for each in report.contracts))
    return {
        "limit": str(report.limit),
        "advice": report.advice,
        "calls": quantity(sum(each.calls for each in report.contracts)),
        "payments": quantity(report.payments),
        "busySeconds": quantity(round(report.busy_ms / 1_000)),
        "contracts": [_contract_view(each, total_us) for each in report.contracts],
    }


def _contract_view(row: BusyContract, total_us: int) -> dict[str, Any]:
    return {
        "address": _or_null(row.contract),
        "calls": quantity(row.calls),
        "microseconds": quantity(row.time_us),
        "percent": quantity(round(100 * row.time_us / total_us)),
        "shards": [quantity(each) for each in row.shards],
        "slot": None if row.slot is None else _slot_view(row.slot, total_us),
    }


def _slot_view(slot: BusySlot, total_us: int) -> dict[str, Any]:
    return {
        "address": data(slot.key[:RECIPIENT_BYTES]),
        "key": _or_null(slot.key[RECIPIENT_BYTES:]),
        "holder": _or_null(slot.holder),
        "percent": quantity(round(100 * slot.time_us / total_us)),
        "name": slot_name(slot.key, slot.holder),
    }


def _or_null(value: bytes) -> str | None:
    return data(value) if value else None
