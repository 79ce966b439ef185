"""LevelDB's Python binding: plyvel, or its fork plyvel-next where plyvel has no wheel."""

from importlib.util import find_spec

from quarkparsec.primitives.libraries import OptionalLibrary

with OptionalLibrary("plyvel") as _library:
    import plyvel

if _library.failure:
    if find_spec("plyvel_next") is None:  # then its absence isn't the cause
        raise _library.failure
    import plyvel_next as plyvel

__all__ = ["plyvel"]
