"""A follower's master passes excerpts of legs from shard to shard, without reading them (`shard.checks.excerpts`).

They travel with messages that the master repeats, and it knows when a shard has dropped out. So shards need no
protocol among themselves. Only the master learns which shard has executed each ticket.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from quarkparsec.types import ShardId
from quarkparsec.wire.epoch import ExcerptsMade, LaneEnded


def relay(
    reports: Iterable[LaneEnded | ExcerptsMade],
) -> Mapping[ShardId, dict[ShardId, list[bytes]]]:
    """Route the excerpts in the shards' `reports`, and return them by receiving shard and then by sending shard.

    For each ticket, the shard that executed it and the shards that stored its writes get each other's excerpts.
    """
    sent = sorted((report.shard_id, report.excerpts) for report in reports if report.excerpts)
    executors = {ticket: (source, leg) for source, own in sent for ticket, leg in own.executed}
    relayed = defaultdict[ShardId, dict[ShardId, list[bytes]]](dict)
    for source, own in sent:
        for receiver, excerpt in own.by_shard.items():
            relayed[receiver].setdefault(source, []).append(excerpt)
        # Two shards that claim to have executed one ticket get each other's excerpts, too.
        for ticket, excerpt in (*own.executed, *own.written):
            executor, leg = executors.get(ticket, (source, b""))
            if executor != source:
                relayed[executor].setdefault(source, []).append(excerpt)
                relayed[source].setdefault(executor, []).append(leg)
    return relayed
