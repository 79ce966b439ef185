"""The node's description of its methods has exactly those that requests are dispatched to, each with its schemas."""

from typing import Any

from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.rpc import with_description
from quarkparsec.jsonrpc.methods.table import METHODS
from quarkparsec.jsonrpc.schemas.arguments import ARGUMENTS
from quarkparsec.jsonrpc.schemas.results import RESULTS


def test_the_modules_are_the_namespaces_of_the_methods(door) -> None:
    modules = door.request("rpc_modules")
    assert set(modules) == {name.replace(".", "_").split("_")[0] for name in METHODS}
    assert set(modules.values()) == {"1.0"}


def test_the_document_lists_the_methods_that_are_served(chain) -> None:
    async def greet(_node: object) -> None:
        """Greet.

        At length.
        """

    served = with_description({"test_greet": Method("test_greet", greet, (), Cost.MEMORY)})
    document = chain.door(methods=served).request("rpc.discover")
    assert [entry["name"] for entry in document["methods"]] == list(served)
    assert document["methods"][0]["summary"] == "Greet."


def test_an_argument_is_described_by_its_name_and_its_parser(door) -> None:
    entries: dict[str, Any] = {
        entry["name"]: entry for entry in door.request("rpc.discover")["methods"]
    }
    address, block = entries["eth_getBalance"]["params"]
    assert (address["name"], address["required"]) == ("address", True)
    assert address["schema"] == {"$ref": "#/components/schemas/Recipient"}
    assert (block["name"], block["required"]) == ("block", False)


def test_every_method_has_a_schema_for_its_result() -> None:
    assert set(RESULTS) == set(METHODS), "see RESULTS in quarkparsec/jsonrpc/schemas/results.py"


def test_every_argument_has_a_schema() -> None:
    arguments: list[tuple[str, Argument]] = [
        (name, argument) for name, method in METHODS.items() for argument in method.arguments
    ]
    missing = [
        (name, argument.name) for name, argument in arguments if argument.parse not in ARGUMENTS
    ]
    assert missing == []
