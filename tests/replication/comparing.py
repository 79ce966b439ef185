"""Compares the databases of a shard's replicas, which may have stopped at different blocks."""

from quarkparsec.shard.blocks import rows
from quarkparsec.shard.index.segments import INDEX
from quarkparsec.shard.queries.state_pages import state_page
from quarkparsec.state.tables import ACCOUNT, SAVED_TRIES, STORAGE
from tests.serializability.violation import require

OWN_ROWS = b"p:", rows.INCLUSION, INDEX, *SAVED_TRIES
"""What each replica notes for itself, or derives at its own pace."""


def compare_replicas(replicas):
    """Raises Violation unless all agree at the lowest head, and those with one head in every row.

    `replicas`: the head and the database of each.
    """
    lowest = min(head for head, _ in replicas)
    for what, read in (("blocks", _blocks_until), ("states", _state_after)):
        first, *others = (read(store.snapshot(), lowest) for _, store in replicas)
        require(first, f"there are no {what} to compare at block {lowest}")
        require(all(each == first for each in others), f"the {what} differ at block {lowest}")
    by_head = {}
    for head, store in replicas:
        shared = [each for each in store.scan(b"", b"\xff") if not each[0].startswith(OWN_ROWS)]
        require(by_head.setdefault(head, shared) == shared, f"the rows differ at block {head}")


def _blocks_until(reader, epoch):
    tables = rows.HEADER, rows.ENTRY, rows.BLOOM
    return [
        row for table in tables for row in reader.scan(table, rows.epoch_key(table, epoch + 1))
    ]


def _state_after(reader, epoch):
    """Without the codes, because a replica that is ahead has later ones, too."""
    found, start = state_page(reader, epoch, b"")
    while start:
        page, start = state_page(reader, epoch, start)
        found += page
    return [row for row in found if row[0].startswith((ACCOUNT, STORAGE))]
