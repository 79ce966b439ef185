"""The "activity" subscription: a summary of each block in a few hundred bytes, which the live page draws.

The transactions of each shard are counted in the root block, so those numbers are exact and cost nothing. Only the
shards know what has crossed between them, and which transactions they had. They are asked about the latest blocks,
and if there are many, they take turns. So on a busy chain, flows and transactions are a sample.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final, Protocol

from quarkparsec.chain.block import RootBlock
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.jsonrpc.views.marks import transaction_count
from quarkparsec.shard.blocks.rows import TransactionPlace
from quarkparsec.shard.queries.activity import Glance, ReadGlances, Specimen
from quarkparsec.shard.queries.receipt_json import optional_recipient
from quarkparsec.types import Epoch, Hash32, ShardId

BLOCKS_MAX: Final = 256
"""Blocks in a report: five seconds at full speed."""

SUMMARIES_MAX: Final = 4_096
"""Blocks times shards in a report, which keeps it below 100 KB."""

SHARDS_ASKED_MAX: Final = 16
"""Each query takes about 0.3 ms of a gateway and a slave."""

FLOWS_MAX: Final = 32
"""The largest flows of a block. Nobody can tell more arcs apart."""


class BlockTimings(Protocol):
    """Times that a gateway has measured on its own clock. None means that it has no record."""

    def age_ms(self, epoch: Epoch) -> int | None:
        """Return how long ago the gateway received block `epoch`."""

    def receipt_ms(self, transaction_hash: Hash32, epoch: Epoch) -> int | None:
        """Return the time from admitting a transaction to receiving its block, `epoch`."""


def reported_epochs(after: int, head: RootBlock) -> list[Epoch]:
    """Return the numbers of the blocks after `after` to report. If there are too many, the earlier ones are left
    out.
    """
    count = min(BLOCKS_MAX, SUMMARIES_MAX // head.shard_count, head.number - after)
    return [Epoch(number) for number in range(head.number - count + 1, head.number + 1)]


def glances_at(blocks: Sequence[RootBlock], count: int) -> list[ReadGlances]:
    """Return the queries that sample the last `count` non-empty `blocks`. The blocks' hashes choose the sample."""
    places: dict[ShardId, list[TransactionPlace]] = {}
    seed = 0
    for block in [candidate for candidate in blocks if transaction_count(candidate)][-count:]:
        seed = int.from_bytes(block.hash)
        for shard_id in block.participants:
            position = seed % max(1, block.summaries[shard_id].transaction_count)
            places.setdefault(shard_id, []).append(TransactionPlace(block.number, position))
    chosen = sorted(places, key=lambda shard_id: seed % (2**16 + shard_id))[:SHARDS_ASKED_MAX]
    return [ReadGlances(shard_id, tuple(places[shard_id])) for shard_id in sorted(chosen)]


def activity_views(
    blocks: Sequence[RootBlock], answers: Mapping[ShardId, Sequence[Glance]], clock: BlockTimings
) -> list[dict[str, Any]]:
    """Describe `blocks` in JSON, with the samples in the shards' `answers`."""
    glances: dict[Epoch, dict[ShardId, Glance]] = {}
    for shard_id, samples in answers.items():
        for glance in samples:
            glances.setdefault(glance.epoch, {})[shard_id] = glance
    return [_block_view(block, glances.get(block.number, {}), clock) for block in blocks]


def _block_view(
    block: RootBlock, glances: Mapping[ShardId, Glance], clock: BlockTimings
) -> dict[str, Any]:
    working = block.participants if transaction_count(block) else ()  # else it is a heartbeat
    return {
        "number": block.number,
        "ageMs": clock.age_ms(block.number),
        "shardCount": block.shard_count,
        "shards": [
            [shard_id, block.summaries[shard_id].transaction_count] for shard_id in working
        ],
        "flows": [[*ends, count] for ends, count in _flows(glances).most_common(FLOWS_MAX)],
        "samples": [
            _specimen_view(shard_id, specimen, clock.receipt_ms(specimen.hash, block.number))
            for shard_id, glance in glances.items()
            if (specimen := glance.specimen)
        ],
    }


def _flows(glances: Mapping[ShardId, Glance]) -> Counter[tuple[ShardId, ShardId]]:
    """Count the traffic by source and target shard. A credit flows to the shard that gets it, and a ticket to the one
    that executes it.
    """
    executors = {
        ticket: shard_id
        for shard_id, glance in glances.items()
        for ticket in glance.crossings.executed
    }
    flows: Counter[tuple[ShardId, ShardId]] = Counter()
    for shard_id, glance in glances.items():
        credited, _, written = glance.crossings
        flows.update(
            {(source, shard_id): count for source, count in credited if source != shard_id}
        )
        flows.update((shard_id, executors[ticket]) for ticket in written if ticket in executors)
    return +flows


def _specimen_view(
    shard_id: ShardId, specimen: Specimen, receipt_ms: int | None
) -> dict[str, Any]:
    return {
        "shardId": shard_id,
        "hash": data(specimen.hash),
        "from": data(specimen.sender),
        "to": optional_recipient(specimen.to),
        "value": quantity(int.from_bytes(specimen.value)),
        "hasData": specimen.has_data,
        "receiptMs": receipt_ms,
    }
