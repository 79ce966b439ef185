"""The check of receipts finds calls that have failed, or that ran no code."""

import asyncio
from types import SimpleNamespace

import pytest
from benchmarks.growth.watching import check_receipts

from quarkparsec.errors import Rejected

GOOD = {"status": "0x1", "logs": [{}]}


def check(last, *, has_logs):
    async def call(_method, number, _whole):
        return {"transactions": [(number, index) for index in range(5)]}

    async def receipts(calls):
        return [last if name == ("0x3", 4) else GOOD for _, (name,) in calls]

    asyncio.run(
        check_receipts(SimpleNamespace(call=call, all=receipts), range(1, 4), has_logs=has_logs)
    )


@pytest.mark.parametrize("last", [GOOD | {"status": "0x0"}, GOOD | {"logs": []}])
def test_one_bad_receipt_ends_the_run(last):
    check(GOOD | {"logs": []}, has_logs=False)
    with pytest.raises(Rejected, match="1 of 15 checked transactions"):
        check(last, has_logs=True)
