"""Takes a shard's database back to an earlier block: on a development chain, or for `quarkparsec rewind`."""

from quarkparsec.chain.block import ShardSummary
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.shard.blocks import rows
from quarkparsec.state.shard_state import ShardState
from quarkparsec.state.stored import StateHead
from quarkparsec.state.tables import HEAD_KEY, NEW_CODE, code_key
from quarkparsec.types import Epoch, Hash32


def rewind_shard(
    reader: Reader, state: ShardState, summary: ShardSummary, epoch: Epoch
) -> WriteBatch:
    """Return the writes that rewind a shard's blocks and state to root block `epoch`, in which the shard has
    `summary`.

    They are empty if the shard has had no block since. Raises PrunedHistory, Corrupt.
    """
    header = summary.shard_header()
    if state.head <= header.number:
        return {}
    batch = _rewind_blocks(reader, epoch) | state.rewind(StateHead(epoch, header.state_root))
    # Delete the codes that the undone blocks have stored. A later block carries only the codes that its shard lacks,
    # so a node that never ran the undone blocks would miss these.
    for key, _ in reader.scan(rows.epoch_key(NEW_CODE, epoch + 1), prefix_stop(NEW_CODE)):
        batch[key] = batch[code_key(Hash32(key[len(NEW_CODE) + rows.EPOCH_BYTES :]))] = None
    return batch | {HEAD_KEY: StateHead(Epoch(header.number), header.state_root).encode()}


def _rewind_blocks(reader: Reader, number: Epoch) -> WriteBatch:
    """Return the deletions of the blocks after `number`, and of the sealed record."""
    batch: WriteBatch = {rows.SEALED: None}
    for table in (rows.ENTRY, rows.BLOOM, rows.HEADER):
        later = reader.scan(rows.epoch_key(table, number + 1), prefix_stop(table))
        batch |= rows.deletion_batch(later)
    return batch
