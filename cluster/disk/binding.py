"""LevelDB's Python binding: plyvel, in its fork plyvel-next, which has wheels for today's Python."""

import plyvel_next as plyvel

__all__ = ["plyvel"]
