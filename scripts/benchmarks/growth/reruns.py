"""Why a run's transactions ran again or took tickets, from the node's metrics."""

import re
from collections import Counter
from typing import Final

import aiohttp

_SERIES: Final = re.compile(
    r"^quarkparsec_(transactions|reruns|ticket_causes)_total\{(.*)\} (\S+)$", re.MULTILINE
)
_COMMITTED: Final = "committed"


async def read_counts(session: aiohttp.ClientSession, url: str) -> Counter[str]:
    """Return the counts so far of the node at `url`. Anvil has none, and release 0.11.0 no causes."""
    async with session.get(f"{url}/metrics") as response:
        return parse_counts(await response.text())


def parse_counts(text: str) -> Counter[str]:
    """Add up all processes' counts in `text`: of transactions, and by cause those of undone runs and of tickets."""
    counts = Counter[str]()
    for metric, labels, value in _SERIES.findall(text):
        cause = labels.partition('cause="')[2].partition('"')[0]
        names = {"reruns": cause, "ticket_causes": f"ticket: {cause}"}
        counts[names.get(metric, _COMMITTED)] += round(float(value))
    return counts


def shares_between(before: Counter[str], after: Counter[str]) -> dict[str, float]:
    """Return by cause how many runs or tickets there were for each committed transaction, the most frequent first."""
    counts = after - before
    committed = counts.pop(_COMMITTED, 0)
    return {cause: count / committed for cause, count in counts.most_common() if committed}
