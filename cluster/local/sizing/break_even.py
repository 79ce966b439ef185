"""From how many cores shards pay. `scripts/bench report` writes this file from its measurements."""

from typing import Final

BREAK_EVEN_CORES: Final[int | None] = 6
"""With fewer cores, most loads gain little or nothing over one busy shard. None if they gain at no measured size."""
