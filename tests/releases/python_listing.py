"""Prints which of some Python names the checkout in the current directory has, of whichever release.

It reads names such as `quarkparsec.chain.log.Log` from standard input. A named tuple is printed with its fields.
With `--uses`, it prints what a program can do with those names: a line for each attribute and each signature.
"""

import ast
import contextlib
import inspect
import sys
from enum import Enum
from functools import cache
from importlib import import_module
from pathlib import Path

PACKAGES = ("quarkparsec", "cluster")
OPERATORS = {
    f"__{name}__"
    for name in "bool bytes call contains enter exit getitem iter len lt next setitem".split()  # noqa: SIM905
}
"""The special methods that count as public."""


def resolve(name):
    """Import the value of a name. Raises ImportError or AttributeError if the name is gone."""
    module, _, attribute = name.rpartition(".")
    return getattr(import_module(module), attribute)


def describe(name):
    """A name, followed by the fields that have a position. Raises ImportError or AttributeError if it is gone."""
    value = resolve(name)
    is_tuple = isinstance(value, type) and issubclass(value, tuple)
    return " ".join((name, *(getattr(value, "_fields", ()) if is_tuple else ())))


def uses_of(name):
    """Map a name, and each public attribute of a class, to its signature, or to None if it isn't called."""
    value = resolve(name)
    if not isinstance(value, type):
        return {name: _signature(value) if inspect.isfunction(inspect.unwrap(value)) else None}
    attributes = {
        f"{name}.{attribute}": _method(value, attribute) for attribute in _attributes(value)
    }
    return {name: _constructor(value), **attributes}


def _own_classes(kind):
    """List a class and its bases, without those of libraries, which differ between their versions."""
    return [base for base in kind.__mro__ if base.__module__.partition(".")[0] in PACKAGES]


def _attributes(kind):
    names = set(getattr(kind, "__members__", ()))
    for base in _own_classes(kind):
        names |= {*vars(base), *inspect.get_annotations(base)}
        names |= _assigned_to_self(inspect.getfile(base)).get(base.__name__, set())
    return {name for name in names if not name.startswith("_") or name in OPERATORS}


@cache
def _assigned_to_self(path):
    """Find the attributes of each class in a file that only its instances have."""
    return {
        definition.name: {
            node.attr
            for node in ast.walk(definition)
            if isinstance(node, ast.Attribute)
            and isinstance(node.ctx, ast.Store)
            and ast.unparse(node.value) == "self"
        }
        for definition in ast.parse(Path(path).read_text()).body
        if isinstance(definition, ast.ClassDef)
    }


def _method(kind, name):
    found = inspect.getattr_static(kind, name, None)
    if isinstance(found, classmethod | staticmethod):
        return _signature(getattr(kind, name))
    is_method = inspect.isfunction(inspect.unwrap(found)) and name not in OPERATORS - {"__call__"}
    return _signature(found.__get__(object())) if is_method else None


def _constructor(kind):
    if issubclass(kind, Enum) or getattr(kind, "_is_protocol", False) or not _own_classes(kind):
        return None
    if hasattr(kind, "named_only"):  # its own signature would take any argument
        positional = next(base for base in kind.__mro__ if "_fields" in vars(base))
        named = [
            inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=None)
            for name in kind.named_only
        ]
        return inspect.Signature([*_signature(positional).parameters.values(), *named])
    with contextlib.suppress(ValueError):  # an exception may have no constructor of its own
        return _signature(kind)
    return None


def _signature(function):
    """Return a function's signature without types, and with None for every default."""
    empty = inspect.Parameter.empty
    return inspect.Signature(
        [
            parameter.replace(
                annotation=empty, default=empty if parameter.default is empty else None
            )
            for parameter in inspect.signature(function).parameters.values()
        ]
    )


def lines_of_uses(name):
    """Write the uses of a name as lines, such as `module.Class.method(required, optional=None)`."""
    return [f"{path}{signature or ''}" for path, signature in uses_of(name).items()]


def main():
    sys.path[0] = str(Path.cwd())
    for name in sys.stdin.read().split():
        try:
            resolve(name)
        except ImportError, AttributeError:
            continue
        lines = lines_of_uses(name) if "--uses" in sys.argv else [describe(name)]
        sys.stdout.writelines(f"{line}\n" for line in lines)


if __name__ == "__main__":
    main()
