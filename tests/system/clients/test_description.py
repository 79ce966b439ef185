"""The node's answers match its own description of them (rpc.discover) and the published schemas."""

import json
import sys
from typing import Any

import pytest
from jsonschema import Draft7Validator, Draft201909Validator
from referencing import Registry
from referencing.jsonschema import DRAFT7
from websockets.sync.client import ClientConnection, connect

from tests import needs
from tests.checkouts import EXECUTION_APIS
from tests.jsonrpc import execution_apis
from tests.system.clients.examples import FOLLOWED_BY, Example, answered, missing, refused
from tests.system.clients.scene import Scene
from tests.system.clients.toolbox import KEYS, Toolbox, node_needed
from tests.system.processes.running_cluster import RunningCluster

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def scene(cluster: RunningCluster) -> Scene:
    return Scene(cluster, KEYS[3])


@pytest.fixture(scope="module")
def document(cluster: RunningCluster) -> Any:
    """The node's OpenRPC document."""
    return cluster.rpc("rpc.discover")


def ask(line: ClientConnection, example: Example) -> Any:
    """The result of a request over a WebSocket, where all methods exist. Notifications are left out."""
    request = {"jsonrpc": "2.0", "id": 1, "method": example.method, "params": example.params}
    line.send(json.dumps(request))
    while "id" not in (answer := json.loads(line.recv())):
        pass
    return answer.get("result", answer.get("error"))


PROOF_STEPS = (
    "blockNumber",
    "blockHash",
    "shardCount",
    "shardCountProof",
    "shardId",
    "shardProof",
    "shardHeader",
    "home",
)


def misfits(document: Any, schema: Any, value: object) -> list[str]:
    """Why a value doesn't match a schema of the document."""
    validator = Draft201909Validator({**schema, "components": document["components"]})
    return [error.message[:300] for error in validator.iter_errors(value)]


def complaints(document: Any, example: Example, result: object) -> list[str]:
    """What is wrong with the result of an example, or with the description of its method."""
    entry = next(each for each in document["methods"] if each["name"] == example.method)
    found = misfits(document, entry["result"]["schema"], result)
    for parameter, value in zip(entry["params"], example.params, strict=False):
        if value is not None:
            found += misfits(document, parameter["schema"], value)
    if execution_apis.is_published(example.method):
        if example.method == "eth_getProof":  # the published schema allows no further fields
            result = {name: each for name, each in result.items() if name not in PROOF_STEPS}
        found += filter(None, [execution_apis.complaint(example.method, result)])
    return found


def test_every_method_gives_what_it_describes(
    cluster: RunningCluster, scene: Scene, document: Any
) -> None:
    if not EXECUTION_APIS.is_there:  # then it runs without the published schemas
        needs.EXECUTION_APIS.note_left_out("tests/system/clients/test_description.py")
    wrong, checked = {}, set()
    exceptional = missing(scene)
    with connect(cluster.url.replace("http", "ws"), max_size=None) as line:
        waiting = [*answered(scene), *exceptional]
        for example in waiting:
            result = ask(line, example)
            found = complaints(document, example, result)
            if (result is None) is not (example in exceptional):
                found.append(f"the result is {json.dumps(result)[:300]}")
            if found:
                wrong[str(example)] = found
            checked.add(example.method)
            if (following := FOLLOWED_BY.get(example.method)) is not None:
                waiting.append(Example(following, (result,)))
    described = {entry["name"] for entry in document["methods"]}
    sys.stdout.write(f"{len(checked)} of {len(described)} methods as described\n")
    assert wrong == {}
    assert set(checked) == described, "each method needs an example in examples.py"


def test_a_wrong_request_is_refused_with_geths_code_and_words(
    cluster: RunningCluster, scene: Scene
) -> None:
    wrong = []
    for code, words, (method, params) in refused(scene):
        answer: Any = cluster.web3().provider.make_request(method, params)  # type: ignore[arg-type]
        error = answer.get("error", {"code": 0, "message": "not refused"})
        if error["code"] != code or words not in error["message"]:
            wrong.append((method, code, words, error))
    assert wrong == []


@node_needed
def test_the_description_is_an_openrpc_document(toolbox: Toolbox, document: Any) -> None:
    openrpc, json_schema = json.loads(toolbox.command("node", "openrpc.mjs"))
    schema = DRAFT7.create_resource(json_schema)
    registry = Registry().with_resource("https://meta.json-schema.tools", schema)
    validator = Draft7Validator(openrpc, registry=registry)
    assert [error.message[:300] for error in validator.iter_errors(document)] == []
    document["methods"][0]["params"] = [{"name": "no schema"}]
    assert not validator.is_valid(document)
