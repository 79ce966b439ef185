"""The Python names that programs may use, and that later releases keep. promised_names.txt lists them."""

import inspect
from collections import defaultdict
from importlib import import_module
from pathlib import Path
from typing import Final

from cluster import ROOT
from references.markdown import escaped, quoted, table

PROMISED: Final = Path(__file__).with_name("promised_names.txt")


def promised_names() -> list[str]:
    """Return the promised names, each with its module, such as `quarkparsec.chain.log.Log`."""
    return [line for line in PROMISED.read_text().splitlines() if not line.startswith("#")]


def python_names() -> str:
    """Return a table of the modules with promised names, each with its subject and those names."""
    by_module = defaultdict(list)
    for promised in promised_names():
        module_name, _, name = promised.rpartition(".")
        by_module[module_name].append(name)
    rows = []
    for module_name, names in by_module.items():
        module = import_module(module_name)
        path = Path(inspect.getfile(module)).relative_to(ROOT)
        subject = (module.__doc__ or "").partition("\n")[0]
        rows.append((f"[`{module_name}`](../../{path})", escaped(subject), quoted(sorted(names))))
    return table(("module", "subject", "names"), rows)
