"""The data directory's note of the blocks with which a timeline of its continuous backup may end."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from cluster.disk import bounded
from cluster.disk.durable import write_file
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.maintenance.backups.layout import BlockId
from quarkparsec.maintenance.backups.ownership import NotedBlocks

BLOCK_NOTE_FILE: Final = "backup-blocks.json"


class BlockNoteFile:
    """Implements `BlockNote`. A damaged note counts as empty, so the operator is asked again."""

    def __init__(self, data_dir: Path) -> None:
        self.path: Final = data_dir / BLOCK_NOTE_FILE

    def read(self) -> NotedBlocks:
        with suppress(FileNotFoundError, bounded.UnfitFile, InvalidInput, *MALFORMED):
            return read_typed_json(bounded.read_file(self.path, bounded.NOTE), NotedBlocks)
        return NotedBlocks()

    def write(self, noted: NotedBlocks) -> None:
        write_file(self.path, msgspec.json.encode(noted))

    def give_up(self, blocks: Iterable[BlockId]) -> None:
        """Record that the operator has decided to go on without `blocks`. Raises OSError."""
        self.write(self.read().giving_up(blocks))
