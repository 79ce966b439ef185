"""Ethereum's own tests, from a checkout of ethereum/tests."""

import json
from collections.abc import Iterator
from typing import Any

from tests.checkouts import ETHEREUM_TESTS


def json_files(folder: str) -> Iterator[tuple[str, Any]]:
    """The JSON files of a folder, sorted, as (path below `folder`, contents). Empty without a checkout."""
    top = ETHEREUM_TESTS.root / folder
    for path in sorted(top.rglob("*.json")) if ETHEREUM_TESTS.is_there else ():
        yield str(path.relative_to(top)), json.loads(path.read_bytes())
