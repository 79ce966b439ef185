"""All methods of the public port, by name.

`eth_sendTransaction`, `eth_sign` and `personal_*` don't exist, because the node has no keys of accounts. The admin
methods have a port of their own.
"""

from collections.abc import Collection, Mapping
from typing import Final

from quarkparsec.jsonrpc.method import Method
from quarkparsec.jsonrpc.methods import (
    debug,
    members,
    net,
    network,
    ots,
    qp,
    qp_transactions,
    raw,
    subscriptions,
    trace,
    txpool,
    web3,
)
from quarkparsec.jsonrpc.methods.eth import (
    blocks,
    call,
    chain,
    fees,
    fill,
    filters,
    logs,
    profile,
    simulate,
    state,
    transactions,
)
from quarkparsec.jsonrpc.methods.rpc import namespace_of, with_description

_NAMESPACES: Final = (
    chain,
    profile,
    state,
    blocks,
    transactions,
    call,
    fill,
    simulate,
    logs,
    filters,
    fees,
    net,
    web3,
    qp,
    qp_transactions,
    network,
    members,
    raw,
    debug,
    trace,
    ots,
    subscriptions,
    txpool,
)

_ALL: Final = {method.name: method for namespace in _NAMESPACES for method in namespace.METHODS}

METHODS: Final[Mapping[str, Method]] = with_description(_ALL)
"""All methods of the public port, by name."""


def methods_of(apis: Collection[str]) -> Mapping[str, Method]:
    """Return the methods of the namespaces `apis`, and the two that describe them. Unknown namespaces are ignored."""
    return with_description(
        {name: method for name, method in _ALL.items() if namespace_of(name) in apis}
    )


def unknown_namespaces_warning(apis: Collection[str]) -> str | None:
    """Return a warning that names the unknown namespaces among `apis`, or None if all exist."""
    known = {namespace_of(name) for name in METHODS}
    if missing := ", ".join(sorted(set(apis) - known)):
        return f"there is no namespace {missing}; there are {', '.join(sorted(known))}"
    return None
