"""The Python names that programs may use, and that later releases keep."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from cluster import ROOT
from references.markdown import escaped, quoted, table

PROMISED: Final = (
    "cluster/testing/__init__.py",
    "quarkparsec/types.py",
    "quarkparsec/errors.py",
    "quarkparsec/chain/**/*.py",
    "quarkparsec/codec/**/*.py",
    "quarkparsec/crypto/**/*.py",
    "quarkparsec/trie/**/*.py",
    "quarkparsec/state/proof.py",
)


def python_names() -> str:
    """A table of the promised modules, each with the first line of its docstring and its public names."""
    rows = []
    for path in (path for pattern in PROMISED for path in sorted(ROOT.glob(pattern))):
        module = ast.parse(path.read_text())
        subject = (ast.get_docstring(module) or "").partition("\n")[0]
        if names := sorted(set(public_names(module))):
            link = f"[`{_imported_as(path)}`](../../{path.relative_to(ROOT)})"
            rows.append((link, escaped(subject), quoted(names)))
    return table(("module", "subject", "names"), rows)


def public_names(module: ast.Module) -> Iterator[str]:
    """The names that a module defines without a leading underscore, except type variables, and its `__all__`."""
    for statement in module.body:
        names: list[str] = []
        match statement:
            case ast.Assign(targets=[ast.Name(id="__all__")], value=listed):
                names = ast.literal_eval(listed)
            case ast.Assign(value=ast.Call(func=ast.Name(id="TypeVar"))):
                continue
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                names = [name]
            case ast.ClassDef(name=name):
                names = [name]
            case ast.Assign(targets=[target, *_]) | ast.AnnAssign(target=target):
                names = [node.id for node in ast.walk(target) if isinstance(node, ast.Name)]
        yield from (name for name in names if not name.startswith("_"))


def _imported_as(path: Path) -> str:
    """The name of a module. A package's folder of aliases is on its path, and so no part of that name."""
    parts = path.relative_to(ROOT).with_suffix("").parts
    return ".".join(part for part in parts if part not in ("aliases", "__init__"))
