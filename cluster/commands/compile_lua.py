"""Check a contract in Lua, and print its ABI and bytecode."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

import click
import orjson

from cluster import ROOT
from cluster.command_line.command import Command
from cluster.command_line.options import UserPath
from cluster.disk import bounded
from quarkparsec.codec.quantities import data
from quarkparsec.codec.text import plain_text
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.runners.lua import check, deployable
from quarkparsec.runners.lua.abi import AbiType
from quarkparsec.runners.lua.interface import Interface, Signature

LUA_EXAMPLES: Final = (ROOT / "cluster" / "examples").resolve()
"""The contracts that come with the node. In a checkout, this is a link to scripts/examples/."""

_EXAMPLES: Final = {path.stem: path for path in sorted(LUA_EXAMPLES.glob("*.lua"))}


@click.command(cls=Command, examples=["compile-lua --example token", "compile-lua escrow.lua"])
@click.argument("file", type=UserPath(), required=False)
@click.option(
    "--example", type=click.Choice(list(_EXAMPLES)), help="Compile this example instead of a file."
)
@click.option("--list-examples", is_flag=True, help="Print the name and the file of each example.")
def main(file: Path | None, example: str | None, list_examples: bool) -> None:
    """Check a contract in Lua, and print its ABI and bytecode.

    The output is JSON, as from a compiler: {"abi": [...], "bytecode": "0x..."}. Tools for Ethereum can deploy it.
    """
    if [file is not None, example is not None, list_examples].count(True) != 1:
        raise click.UsageError("give one of FILE, --example and --list-examples")
    if list_examples:
        click.echo("\n".join(f"{name:<10}{path}" for name, path in _EXAMPLES.items()))
    else:
        _compile(file or _EXAMPLES[str(example)])


def _compile(file: Path) -> None:
    """Check the contract in `file`, and print its ABI and bytecode as JSON. Raises Rejected if it has an error."""
    source = plain_text(bounded.read_file(file, bounded.LUA_SOURCE))
    try:
        interface = check(source)
    except InvalidInput as error:
        raise Rejected(f"{file}: {error}") from error
    for function in interface.shadowed:
        click.echo(
            f"Warning: {file}: calls of {function.name} would run {interface.functions[function.selector].name}, "
            f"because both have the selector {data(function.selector)}; rename one of them",
            err=True,
        )
    click.echo(orjson.dumps({"abi": list(_abi(interface)), "bytecode": data(deployable(source))}))


def _abi(interface: Interface) -> Iterator[dict[str, Any]]:
    """Yield the entries of the JSON ABI for `interface`, as solc writes them."""
    for signature in (
        *interface.special.values(),
        *interface.functions.values(),
        *interface.events.values(),
        *interface.errors.values(),
    ):
        yield _entry(signature)


def _entry(signature: Signature) -> dict[str, Any]:
    """Build the ABI entry for `signature`."""
    kind, count = signature.kind, len(signature.inputs)
    entry: dict[str, Any] = {"type": kind}
    if kind in ("function", "event", "error"):
        entry["name"] = signature.name
    if kind not in ("receive", "fallback"):
        entry["inputs"] = _parameters(signature.inputs, signature.names[:count])
    if kind == "function":
        entry["outputs"] = _parameters(signature.outputs, signature.names[count:])
    if kind == "event":
        for parameter, is_indexed in zip(entry["inputs"], signature.indexed, strict=True):
            parameter["indexed"] = is_indexed
        return {**entry, "anonymous": False}
    return entry if kind == "error" else {**entry, "stateMutability": _mutability(signature)}


def _parameters(types: Iterable[AbiType], names: Iterable[str]) -> list[dict[str, Any]]:
    return [{"name": name, "type": kind.name} for kind, name in zip(types, names, strict=True)]


def _mutability(signature: Signature) -> str:
    if signature.is_payable:
        return "payable"
    return "view" if signature.is_view else "nonpayable"
