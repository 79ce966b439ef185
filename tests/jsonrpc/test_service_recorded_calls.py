"""Recorded conversations with geth (execution-apis/tests): calls give the same answers here, on four shards.

Simulated blocks have no state root here, so their hashes differ. geth also counts the logs of failed calls. Of an
error, only the code is compared.
"""

from typing import Any, Final

import pytest

from tests.jsonrpc import execution_apis
from tests.jsonrpc.recorded_chain import recorded_door

METHODS: Final = ("eth_call", "eth_estimateGas", "eth_createAccessList", "eth_simulateV1")

DIFFERENT: Final = {
    # There are no blobs.
    "estimate-with-eip4844",
    "ethSimulate-blobs",
    # They return hashes of simulated blocks.
    "ethSimulate-add-more-non-defined-BlockStateCalls-than-fit-but-now-with-fit",
    "ethSimulate-blockhash-complex",
    "ethSimulate-blockhash-start-before-head",
    "ethSimulate-overwrite-existing-contract",
    # Its block is from before the merge.
    "ethSimulate-empty-with-block-num-set-firstblock",
    # A nonce of 2^64 - 1 is refused with the code of other refusals, also without validation.
    "ethSimulate-overflow-nonce",
    "ethSimulate-overflow-nonce-validation",
}

NAMES: Final = [
    (method, path.stem)
    for method in METHODS
    for path in sorted((execution_apis.ROOT / "tests" / method).glob("*.io"))
    if path.stem not in DIFFERENT
]

IGNORED: Final = ("hash", "parentHash", "blockHash", "stateRoot", "logIndex")


def comparable(answer: Any) -> Any:
    """An answer without what may differ."""
    if isinstance(answer, list):
        return [comparable(item) for item in answer]
    if not isinstance(answer, dict):
        return answer
    fields = {name: comparable(value) for name, value in answer.items() if name not in IGNORED}
    return fields | {"message": ""} if "message" in fields else fields


@execution_apis.needed
@pytest.mark.parametrize(("method", "name"), NAMES)
def test_a_call_has_the_recorded_answer(method: str, name: str) -> None:
    request, recorded = execution_apis.conversation(method, name)
    answer = recorded_door().exchange(request)
    assert comparable(answer) == comparable(recorded)
    if "result" in answer:
        assert execution_apis.complaint(method, answer["result"]) is None
