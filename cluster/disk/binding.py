"""LevelDB's Python binding: plyvel, or its fork plyvel-next where plyvel has no wheel."""

try:
    import plyvel
except ImportError:
    import plyvel_next as plyvel

__all__ = ["plyvel"]
