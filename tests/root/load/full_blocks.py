"""Root blocks that have only the gas of their shards."""

from types import SimpleNamespace


def block_with(used, participants):
    """A root block whose shards have used so much of 1,000 gas in their last blocks."""
    headers = [SimpleNamespace(gas_used=gas, gas_limit=1_000) for gas in used]
    summaries = [SimpleNamespace(shard_header=lambda header=header: header) for header in headers]
    return SimpleNamespace(summaries=summaries, participants=participants)
