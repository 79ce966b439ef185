"""Dry run: executes a waiting transaction on the committed state, to find what it needs of other shards.

A shard asks for this when a transaction has lacked something again and again (`shard.candidate.DryRun`). The
answer may be wrong by the time the transaction gets its ticket. Then it runs once more, as without a dry run.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from quarkparsec.calls.cluster_state import AskShard, ClusterState
from quarkparsec.calls.execution import EVERYWHERE, block_of
from quarkparsec.calls.messages import ChainParameters
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.runners.dispatch import execute_ticketed
from quarkparsec.runners.trial import OutOfTime, Trial
from quarkparsec.state.journal import Journal
from quarkparsec.state.view import StateView
from quarkparsec.store import Reader
from quarkparsec.types import Epoch, Gas, LockType, Recipient, ShardKey
from quarkparsec.wire.borrowing import Need, code_key_of
from quarkparsec.wire.queries import DryRunTransaction, NeedsResponse


def dry_run(
    chain: ChainParameters,
    reader: Reader,
    ask: AskShard,
    query: DryRunTransaction,
    out_of_time: OutOfTime,
) -> NeedsResponse:
    """All that the transaction reads and writes, in any shard. Raises Elsewhere, Unavailable, PrunedHistory."""
    transaction = decode_transaction(query.raw, Recipient(query.sender), cluster=chain.chain_id)
    epoch = Epoch(query.environment.epoch)
    state = ClusterState(StateView(reader, epoch), epoch, ask, transaction.named)
    journal = Journal(state, EVERYWHERE)
    block = block_of(chain, reader, query.environment)
    journal.history = block.history_contract()
    key, trial = ShardKey(query.frame_key), Trial(Gas(0), out_of_time)
    execute_ticketed(journal, transaction, key, block, block.gas_limit, (), trial)
    touches = journal.touches(())
    journal.rollback(0)
    return NeedsResponse(tuple(sorted(_needs(journal, touches))))


def _needs(journal: Journal, touches: Mapping[bytes, LockType]) -> Iterator[Need]:
    """Everything that was read, with a lock for writing where something was written."""
    for recipient, entry in journal.entries.items():
        keys: list[bytes] = [recipient]
        if entry not in journal.newborn:
            keys += [recipient + slot for slot in entry.storage]
        if entry.has_code:
            keys.append(code_key_of(recipient))
        for key in keys:
            yield Need(key, entry.shard_key, touches.get(key, LockType.READ))
