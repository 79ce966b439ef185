"""The tables of JSON-RPC methods. A method's text is the first paragraph of its docstring."""

from collections.abc import Iterable

from quarkparsec.jsonrpc.arguments.argument import REQUIRED
from quarkparsec.jsonrpc.method import Method
from quarkparsec.jsonrpc.methods import network
from quarkparsec.jsonrpc.methods.development.table import DEVELOPMENT_METHODS
from quarkparsec.jsonrpc.methods.table import METHODS
from references.markdown import escaped, quoted, summary, table


def public_methods() -> str:
    """Return the methods of the public port, by namespace.

    Those that only other clusters use have a table of their own.
    """
    for_clusters = {method.name for method in network.METHODS}
    methods = [method for method in METHODS.values() if method.name not in for_clusters]
    namespaces = [method.name.partition("_")[0] for method in methods]
    methods.sort(key=lambda method: namespaces.index(method.name.partition("_")[0]))
    return _table(methods)


def development_methods() -> str:
    """Return the methods that a development chain adds or replaces."""
    return _table(DEVELOPMENT_METHODS.values())


def _table(methods: Iterable[Method]) -> str:
    """Return a table of `methods`. Aliases of one function share a row."""
    names: dict[tuple[object, str, str, str], list[str]] = {}
    for method in methods:
        arguments = ", ".join(
            argument.name if argument.default is REQUIRED else f"[{argument.name}]"
            for argument in method.arguments
        )
        text = escaped(summary(method.run.__doc__)).removesuffix(".")
        row = (method.run, arguments, method.cost.name.lower(), text)
        names.setdefault(row, []).append(method.name)
    rows = [(quoted(spellings), *row[1:]) for row, spellings in names.items()]
    return table(("method", "arguments", "cost", "what it does or answers"), rows)
