"""The tables don't overlap."""

from itertools import permutations

from quarkparsec.shard.blocks import rows as block_rows
from quarkparsec.state import tables
from quarkparsec.state.tables import (
    ACCOUNT,
    ACCOUNT_NODE,
    CHANGED,
    CODE,
    DIFF,
    GENESIS_KEY,
    HEAD_KEY,
    OLDEST_KEY,
    STORAGE,
    STORAGE_NODE,
    decode_epoch,
    encode_epoch,
)
from quarkparsec.versions import FORMAT_ROW

STATE_TABLES = [ACCOUNT, STORAGE, CODE, ACCOUNT_NODE, STORAGE_NODE, DIFF, CHANGED]
META_KEYS = [FORMAT_ROW, GENESIS_KEY, HEAD_KEY, OLDEST_KEY]


def test_no_table_or_meta_key_is_a_prefix_of_another() -> None:
    block_tables = [
        value
        for name, value in vars(block_rows).items()
        if isinstance(value, bytes) and value and not name.startswith("FORMAT_")
    ]
    assert len(block_tables) > 3
    starts = [*STATE_TABLES, *META_KEYS, *block_tables]
    assert not [pair for pair in permutations(starts, 2) if pair[0].startswith(pair[1])]


def test_the_layouts_description_names_every_table() -> None:
    assert tables.__doc__ is not None
    rows = {line.split()[0] for line in tables.__doc__.splitlines() if line.startswith("    ")}
    assert {table.decode() for table in STATE_TABLES} < rows


def test_encoded_epochs_are_in_chronological_order() -> None:
    epochs = [0, 1, 255, 256, 2**32, 2**63]
    assert sorted(map(encode_epoch, reversed(epochs))) == [encode_epoch(epoch) for epoch in epochs]
    assert [decode_epoch(encode_epoch(epoch)) for epoch in epochs] == epochs
