"""How much of a large suite runs: a sample by default, all of it on request."""

from collections.abc import Sequence

from tests.settings import setting

RUN_ALL = setting("CONFORMANCE") == "all"


def spread[Case](cases: Sequence[Case], *, one_in: int) -> Sequence[Case]:
    """Every `one_in`-th case; every case with QUARKPARSEC_CONFORMANCE=all."""
    return cases if RUN_ALL else cases[::one_in]


def rounds(everyday: int, *, thorough: int) -> int:
    """The number of random rounds."""
    return thorough if RUN_ALL else everyday
