"""Deletes the blocks after an earlier one, because a development chain has gone back. The state has its own rows."""

from __future__ import annotations

from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.blocks import rows
from quarkparsec.store import Batch, Reader, prefix_stop
from quarkparsec.types import Epoch


def rewind_blocks(reader: Reader, number: Epoch) -> Batch:
    """Delete the blocks after `number`, and the sealed one."""
    batch: Batch = {rows.SEALED: None}
    for table in (rows.ENTRY, rows.BLOOM, rows.HEADER):
        for key, row in reader.scan(rows.epoch_key(table, number + 1), prefix_stop(table)):
            batch[key] = None
            if table == rows.ENTRY:
                batch[rows.INDEX + keccak(rows.decode_entry_row(row).entry.raw)] = None
    return batch
