"""The options for the rules of the base fee, for `new-genesis` and `change-rules`, and how their values are shown."""

from __future__ import annotations

import re
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final

import click

from cluster.command_line.options import ValueType
from quarkparsec.chain.rules import PRICE_MAX, USUAL_DOUBLING_S

FEE_RULES: Final = {
    "baseFeeDoublingSeconds": "base_fee_doubling",
    "minBaseFee": "min_base_fee",
    "fixedBaseFee": "fixed_base_fee",
}
"""The names of these rules in JSON-RPC, and those of their options."""

_WEI_PER_GWEI: Final = 10**9
_PRICE: Final = re.compile(r"(\d{1,30}(?:\.\d{1,18})?) ?(gwei|wei)?", re.ASCII | re.IGNORECASE)


class _Price(ValueType[int]):
    """Wei per gas, as cast takes it: 25gwei, 0.5gwei or 25000000000."""

    name = "price"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        wei = Fraction(-1)
        if found := _PRICE.fullmatch(str(value)):
            wei = Fraction(found[1]) * (_WEI_PER_GWEI if str(found[2]).lower() == "gwei" else 1)
        if wei.denominator != 1 or not 0 <= wei <= PRICE_MAX:
            self.fail(
                f"{value!r} is not a price such as 25gwei, in whole wei below 2^63", param, ctx
            )
        return int(wei)


def fee_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add `--base-fee-doubling`, `--min-base-fee` and `--fixed-base-fee`."""
    for option in (
        click.option(
            "--fixed-base-fee",
            type=_Price(),
            help="Base fee of every block, in wei or as 25gwei. 0 lets it move.",
        ),
        click.option(
            "--min-base-fee",
            type=_Price(),
            help="Lowest base fee, in wei or as 25gwei. 0 means the usual 0.001 gwei.",
        ),
        click.option(
            "--base-fee-doubling",
            type=click.IntRange(0, 2**32),
            metavar="SECONDS",
            help=f"Time in which a full cluster doubles the base fee; {USUAL_DOUBLING_S} is Ethereum's pace, and "
            "that of a new chain. With 0, the fee moves with every block, and follows the fullest shard.",
        ),
    ):
        command = option(command)
    return command


def shown_fee_rule(name: str, value: int) -> str:
    """The value of one of FEE_RULES, in words."""
    if name == "baseFeeDoublingSeconds":
        return f"doubles in {value:,} s of full load" if value else "moves with every block"
    return f"{Decimal(value) / _WEI_PER_GWEI:,f} gwei" if value else "none"
