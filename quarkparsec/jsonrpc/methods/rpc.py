"""rpc_modules and rpc.discover: the node's own description of its methods.

`rpc.discover` returns an OpenRPC document, from which tools make clients and documentation. It is made from the same
table that requests are dispatched by, so it can't name a method that doesn't exist or leave one out.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

from quarkparsec.jsonrpc.arguments.argument import REQUIRED, Argument
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.schemas.arguments import ARGUMENTS, SHARED
from quarkparsec.jsonrpc.schemas.chain import CHAIN
from quarkparsec.jsonrpc.schemas.cluster import OBJECTS
from quarkparsec.jsonrpc.schemas.notation import ANYTHING, SCALARS
from quarkparsec.jsonrpc.schemas.results import RESULTS

_OPENRPC_VERSION: Final = "1.3.2"
_MODULE_VERSION: Final = "1.0"
"""geth's version of every module."""


def with_description(methods: Mapping[str, Method]) -> Mapping[str, Method]:
    """Return `methods` together with rpc_modules and rpc.discover, which describe them."""

    async def modules(_node: Node) -> dict[str, str]:
        """The namespaces of the methods, each with its version."""
        return dict.fromkeys(sorted(map(namespace_of, described)), _MODULE_VERSION)

    async def discover(node: Node) -> dict[str, Any]:
        """All methods with their arguments and results, as an OpenRPC document."""
        return {
            "openrpc": _OPENRPC_VERSION,
            "info": {"title": "QuarkParsec", "version": node.client_version},
            "methods": listed,
            "components": {"schemas": {**SCALARS, **SHARED, **CHAIN, **OBJECTS}},
        }

    own = (
        Method("rpc_modules", modules, (), Cost.MEMORY),
        Method("rpc.discover", discover, (), Cost.LOOKUP),
    )
    described = MappingProxyType({**methods, **{method.name: method for method in own}})
    listed = [_entry(method) for method in described.values()]
    return described


def namespace_of(name: str) -> str:
    """Return the namespace of the method `name`, such as "eth"."""
    return name.replace(".", "_").split("_", 1)[0]


def _entry(method: Method) -> dict[str, Any]:
    words = (method.run.__doc__ or "").partition("\n")[0]
    return {
        "name": method.name,
        "summary": words,
        "paramStructure": "by-position",
        "params": [_parameter(argument) for argument in method.arguments],
        "result": {"name": "result", "schema": RESULTS.get(method.name, ANYTHING)},
    }


def _parameter(argument: Argument) -> dict[str, Any]:
    return {
        "name": argument.name,
        "required": argument.default is REQUIRED,
        "schema": ARGUMENTS.get(argument.parse, ANYTHING),
    }
