"""The options for the rules that `new-genesis` sets and `change-rules` changes, and how fees are shown."""

import re
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import partial
from typing import Any, Final

import click

from cluster.command_line.command import Option
from cluster.command_line.options import Account, ValueType, together
from cluster.commands.allow_lists import EVERYBODY, Accounts
from quarkparsec.chain.fork import FORKS
from quarkparsec.chain.rules import PRICE_MAX, USUAL_DOUBLING_S

FEE_RULES: Final = {
    "baseFeeDoublingSeconds": "base_fee_doubling",
    "minBaseFee": "min_base_fee",
    "fixedBaseFee": "fixed_base_fee",
}
"""The name of each fee rule's option, by the rule's name in JSON-RPC."""

_WEI_PER_GWEI: Final = 10**9
_PRICE: Final = re.compile(r"(\d{1,30}(?:\.\d{1,18})?) ?(gwei|wei)?", re.ASCII | re.IGNORECASE)
_THOUSANDS: Final = re.compile(r"\d{1,3}(?:[,_]\d{3})+")

block_option: Final = partial(click.option, cls=Option, heading="Blocks and contracts")
_fee_option: Final = partial(click.option, cls=Option, heading="Fees")
permission_option: Final = partial(click.option, cls=Option, heading="Permissions")
key_option: Final = partial(click.option, cls=Option, heading="Keys and members")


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


class Number(ValueType[int]):
    """A number as people write it: 60000000, 60_000_000, 60,000,000 or 0x3938700."""

    name = "number"

    def __init__(self, bits: int = 63, least: int = 1) -> None:
        self._bits, self._least = bits, least

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        text, number = str(value), -1
        with suppress(ValueError):
            digits = text.replace(",", "") if _THOUSANDS.fullmatch(text) else text
            number = int(digits, 16 if text.lower().startswith("0x") else 10)
        if not self._least <= number < 2**self._bits:
            self.fail(
                f"{value!r} is not a whole number between {self._least} and 2^{self._bits} - 1",
                param,
                ctx,
            )
        return number


def rule_options(**defaults: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return a decorator that adds the options of both commands. The help shows the `defaults`, by option name."""
    return together(
        block_option(
            "--gas-limit",
            type=Number(),
            help="Gas limit of each shard's block.",
            show_default=defaults.get("gas_limit"),
        ),
        block_option(
            "--transaction-gas-limit", type=Number(), help="Gas limit of one transaction."
        ),
        block_option(
            "--fork",
            type=click.Choice(FORKS, case_sensitive=False),
            help="Ethereum fork. A chain can only change to a later one.",
        ),
        block_option(
            "--code-size-limit", type=Number(), help="Bytes of code that a new contract may have."
        ),
        block_option(
            "--spread-contracts/--no-spread-contracts",
            default=None,
            help="Whether transactions can create spread contracts.",
        ),
        block_option(
            "--children-at-home/--no-children-at-home",
            default=None,
            help="Whether the pairs, Safes or clones that a factory creates get their own home keys, "
            "instead of its key.",
            show_default=defaults.get("children_at_home"),
        ),
        block_option(
            "--live-spreading/--no-live-spreading",
            default=None,
            help="Let the node spread the storage of an existing contract over all shards when it limits the chain.",
            show_default=defaults.get("live_spreading"),
        ),
        _fee_option(
            "--coinbase",
            type=Account(),
            help="Account that receives the priority fees.",
            show_default=defaults.get("coinbase"),
        ),
        _fee_options,
        _allow_option("sender", "send transactions"),
        _allow_option("deployer", "create contracts"),
        permission_option(
            "--deny-sender",
            type=Accounts(),
            multiple=True,
            help="Accounts that may send no transactions, or @FILE with one in each line. Can be repeated.",
        ),
        key_option(
            "--owner",
            type=Account(),
            help="Account whose key, kept offline, can appoint another producer.",
        ),
    )


_fee_options: Final = together(
    _fee_option(
        "--base-fee-doubling",
        type=click.IntRange(0, 2**32),
        metavar="SECONDS",
        help=f"Time in which a full cluster doubles the base fee; {USUAL_DOUBLING_S} is Ethereum's rate, and "
        "that of a new chain. With 0, the fee moves with every block, and follows the fullest shard.",
    ),
    _fee_option(
        "--min-base-fee",
        type=_Price(),
        help="Lowest base fee, in wei or as 25gwei. 0 means the usual 0.001 gwei.",
    ),
    _fee_option(
        "--fixed-base-fee",
        type=_Price(),
        help="Base fee of every block, in wei or as 25gwei. 0 lets it move.",
    ),
    _fee_option(
        "--collect-base-fee/--no-collect-base-fee",
        default=None,
        help="Pay the base fee to the coinbase instead of burning it. Whoever owns the coinbase then sends for free.",
    ),
)


def _allow_option(role: str, verb: str) -> Callable[..., Any]:
    return permission_option(
        f"--allow-{role}",
        type=Accounts(),
        multiple=True,
        help=f"Accounts that may {verb}, or @FILE with one in each line. Once some are listed, no others may. "
        f"`{EVERYBODY}` empties the list. Can be repeated.",
    )


def format_fee_rule(name: str, value: int) -> str:
    """Describe the `value` of the fee rule `name`, one of `FEE_RULES`."""
    if name == "baseFeeDoublingSeconds":
        return f"doubles in {value:,} s of full load" if value else "moves with every block"
    if name == "minBaseFee" and not value:
        return "the default"
    return f"{Decimal(value) / _WEI_PER_GWEI:,f} gwei" if value else "none"
