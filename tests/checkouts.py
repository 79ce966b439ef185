"""Test vectors of other projects. They aren't copied here; environment variables name the checkouts.

Without a checkout, its tests are skipped, and pytest's summary explains how to run them. A path that doesn't exist is
an error.
"""

from pathlib import Path
from typing import Final

import pytest

from tests import needs
from tests.settings import PREFIX, setting


class Checkout:
    """A checkout of one GitHub repository, at the path that an environment variable names."""

    def __init__(self, need: needs.Need, name: str) -> None:
        path, variable = setting(name), PREFIX + name
        self.is_there: Final = bool(path)
        self.root: Final = Path(path or "nowhere").resolve()
        if path and not self.root.is_dir():
            raise pytest.UsageError(f"{variable}: there is no folder {path}")
        self.needed: Final = need.unless(self.is_there)


ETHEREUM_TESTS: Final = Checkout(needs.ETHEREUM_TESTS, "ETHEREUM_TESTS")
EXECUTION_APIS: Final = Checkout(needs.EXECUTION_APIS, "EXECUTION_APIS")
