"""The libraries of the extra `backup`. Only buckets and encryption need them."""

import shlex
import sys
from importlib import import_module
from types import ModuleType

from quarkparsec.errors import InvalidInput


def load_library(name: str, purpose: str) -> ModuleType:
    """Import a module of the extra. Raises InvalidInput, which says how to install it."""
    try:
        return import_module(name)
    except ImportError as error:
        # The package itself may come from a checkout, which no index has.
        raise InvalidInput(
            f"{purpose} needs the extra quarkparsec[backup], but {name.partition('.')[0]} can't be imported; "
            f"run `{shlex.quote(sys.executable)} -m pip install boto3 pyrage`"
        ) from error
