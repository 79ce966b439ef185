"""Reads the text of a JSON file, unless it is too long to be parsed."""

from __future__ import annotations

import io
import os
from pathlib import Path
from typing import Final

from quarkparsec.codec.json_text import USUAL_LIMITS, JsonLimits, check_size

_PIECE_BYTES: Final = 2**20


def read_json_text(path: Path, limits: JsonLimits = USUAL_LIMITS) -> bytes:
    """The bytes of a file or a pipe. Raises OSError, JsonPastLimit."""
    with path.open("rb") as file, io.BytesIO() as text:
        check_size(os.fstat(file.fileno()).st_size, limits)
        while piece := file.read(_PIECE_BYTES):  # a pipe doesn't know its size
            text.write(piece)
            check_size(text.tell(), limits)
        return text.getvalue()
