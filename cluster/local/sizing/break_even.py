"""From how many cores shards pay. `scripts/bench report` writes this file from the model's figures."""

from __future__ import annotations

from typing import Final

BREAK_EVEN_CORES: Final[int | None] = 3
"""With fewer cores, most loads gain little or nothing over one shard. None if they gain at no modelled size."""
