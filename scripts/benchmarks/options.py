"""Options that several benchmarks share, beside those of the load test."""

from typing import Final

import click

from cluster.command_line.options import UserPath
from cluster.commands.loadtest.options import Decorator, number_option
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.types import is_shard_count


def count_option(
    name: str, default: int, what: str, least: int = 1, most: int | None = None
) -> Decorator:
    return number_option(name, default, f"Number of {what}.", least, most)


def shards_option(least: int = 1) -> Decorator:
    counts = [str(count) for count in range(least, SHARDS_MAX + 1) if is_shard_count(count)]
    return click.option(
        "--shards",
        type=click.Choice(counts),
        default="4",
        callback=lambda _context, _option, text: int(text),
        help="Number of shards.",
    )


slaves_option: Final = count_option("--slaves", 2, "slaves")
commit_option: Final = click.option(
    "--commit", help="Measure the node of this commit instead of the present one."
)
quick_option: Final = click.option(
    "--quick", is_flag=True, help="Measure less. This is faster but less precise."
)
json_option: Final = click.option(
    "--json", "json_path", type=UserPath(), help="Also save the results to this JSON file."
)
