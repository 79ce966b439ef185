"""Gives the root chain another end: an earlier one, or many empty blocks more.

No shard is asked. After the jump, a new term begins, and all shards join again. Their Welcome tells them where the
chain ends now. So it doesn't matter when a process crashes: the jump has happened if this one write has.
"""

from __future__ import annotations

from quarkparsec.chain.block import SWEPT, RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.errors import Corrupt, Rejected
from quarkparsec.root.blocks import build_root_block
from quarkparsec.root.directory import Directory
from quarkparsec.root.epoch_plan import plan_epoch
from quarkparsec.root.store import RootStore, block_batch, forget_batch, head_batch
from quarkparsec.store import Batch, Reader
from quarkparsec.types import Epoch, Wei
from quarkparsec.wire.epoch import Round


def check_way_back(reader: Reader, head: RootBlock, epoch: Epoch) -> None:
    """Raise Rejected if the chain can't go back from `head` to `epoch`: a split can't be undone."""
    block = _block(reader, epoch)
    is_swept = all(summary.sweep == SWEPT for summary in block.summaries)
    if block.shard_count != head.shard_count or not is_swept:
        raise Rejected(f"the shards have been split since block {epoch}, and can't go back there")


def supply_at(reader: Reader, epoch: Epoch) -> Wei:
    """The supply that the chain has if it goes back to `epoch`; 0 if that block is gone."""
    block = RootStore(reader).block(epoch)
    return Wei(0) if block is None else block.supply


def back(reader: Reader, genesis: Genesis, head: RootBlock, epoch: Epoch) -> Batch:
    """Make `epoch` the last root block again."""
    batch = head_batch(epoch)
    directory = Directory(reader, genesis)
    for number in range(epoch + 1, head.number + 1):
        block = _block(reader, Epoch(number))
        batch |= forget_batch(block) | directory.forget(block, epoch)
    return batch


def ahead(head: RootBlock, term: int, count: int, interval_s: int) -> tuple[RootBlock, Batch]:
    """Add empty blocks after `head`, with this time between them. Returns the last one."""
    batch: Batch = {}
    for _ in range(count):
        time_ms = 1_000 * (head.header.timestamp + interval_s)
        plan = plan_epoch(head, Round(Epoch(head.number + 1), term, 0), (), {}, time_ms)
        head = build_root_block(head, plan, {}, Wei(0))
        batch |= block_batch(head)
    return head, batch


def _block(reader: Reader, epoch: Epoch) -> RootBlock:
    block = RootStore(reader).block(epoch)
    if block is None:
        raise Corrupt(f"root block {epoch} is missing")
    return block
