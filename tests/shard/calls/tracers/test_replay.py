"""A replay agrees with what another client has recorded for geth's tracers."""

import pytest

from quarkparsec.wire.traces import REPLAY_PARTS, TraceOptions
from tests.runners.assembler import assemble
from tests.shard.calls.tracers.scenes import RecordedScene, recorded

SCENES = recorded()


def replay(scene, *parts):
    return RecordedScene(scene).trace(TraceOptions("parityReplay", parts=frozenset(parts)))


def with_code(source, gas=300_000):
    scene = SCENES["the end of the code"]
    to = scene["transaction"]["to"]
    account = scene["accounts"][to] | {"code": "0x" + assemble(source).hex()}
    transaction = scene["transaction"] | {"gas": gas}
    return scene | {"accounts": scene["accounts"] | {to: account}, "transaction": transaction}


def flattened(trace, depth=1):
    for op in trace["ops"]:
        yield depth, op
        if op["sub"]:
            yield from flattened(op["sub"], depth + 1)


@pytest.mark.parametrize("name", SCENES)
def test_instructions_are_the_recorded_steps(name) -> None:
    ours = flattened(replay(SCENES[name], "vmTrace")["vmTrace"])
    ours = [(depth, op) for depth, op in ours if op["op"] != "STOP"]
    steps = SCENES[name]["traces"]["steps"]["structLogs"]
    theirs = [(at, step) for at, step in enumerate(steps) if step["op"] != "STOP"]
    for (depth, op), (at, step) in zip(ours, theirs, strict=True):
        assert (depth, op["pc"], op["op"]) == (step["depth"], step["pc"], step["op"])
        if op["ex"] is None:
            assert "error" in step
            continue
        assert op["cost"] == step["gasCost"] or op["op"].startswith("CREATE")
        following = next((each for each in steps[at + 1 :] if each["depth"] <= depth), None)
        if following and following["depth"] == depth:
            pushed, stack = op["ex"]["push"], following["stack"]
            assert (op["ex"]["used"], pushed) == (
                following["gas"],
                stack[len(stack) - len(pushed) :],
            )


def test_an_instruction_shows_what_it_has_written() -> None:
    source = "0xab 1 MSTORE8 2 1 40 MCOPY 0 MLOAD 5 DUP2 SWAP1 SSTORE"
    ops = {op["op"]: op["ex"] for op in replay(with_code(source), "vmTrace")["vmTrace"]["ops"]}
    word = hex(0xAB << 240)
    assert ops["MSTORE8"]["mem"] == {"off": 1, "data": "0xab"}
    assert ops["MCOPY"]["mem"] == {"off": 40, "data": "0xab00"}
    assert (ops["MLOAD"]["push"], ops["DUP2"]["push"]) == ([word], [word, "0x5", word])
    assert (ops["SWAP1"]["push"], ops["SWAP1"]["mem"]) == ([word, "0x5"], None)
    assert (ops["SSTORE"]["store"], ops["SSTORE"]["push"]) == ({"key": "0x5", "val": word}, [])


def test_a_call_writes_no_more_than_it_gets_back() -> None:
    trace = replay(with_code("7 0 MSTORE8 64 9 1 0 4 GAS STATICCALL"), "vmTrace")["vmTrace"]
    call = trace["ops"][-1]
    assert (call["ex"]["mem"], call["sub"]) == (
        {"off": 9, "data": "0x07"},
        {"code": "0x", "ops": []},
    )


def test_calls_may_be_nested_more_deeply_than_the_encoder_allows() -> None:
    trace = replay(with_code("0 0 0 0 0 ADDRESS GAS CALL", 200_000), "vmTrace")["vmTrace"]
    assert 3 * max(depth for depth, _ in flattened(trace)) > 255


@pytest.mark.parametrize("name", SCENES)
def test_changes_are_the_recorded_ones(name) -> None:
    def new_values(deltas):
        changed = {key: each for key, each in deltas.items() if each != "="}
        values = {
            key: each["*"]["to"] if "*" in each else each["+"] for key, each in changed.items()
        }
        return {key: int(value, 16) for key, value in values.items() if int(value + "0", 16)}

    ours = replay(SCENES[name], "stateDiff")["stateDiff"]
    theirs = SCENES[name]["traces"]["changes"]
    assert ours.keys() == theirs["post"].keys()
    for who, diff in ours.items():
        post = dict(theirs["post"][who])
        expected = post.pop("storage", {}) | post | {"nonce": hex(post.get("nonce", 0))}
        expected = {key: int(value, 16) for key, value in expected.items() if int(value, 16)}
        assert new_values(diff.pop("storage") | diff) == expected


def test_a_new_account_is_added_and_an_old_one_changed() -> None:
    changes = replay(with_code("0 0 SSTORE 0 0 0 CREATE"), "stateDiff")["stateDiff"]
    new = {"balance": {"+": "0x0"}, "nonce": {"+": "0x1"}, "code": {"+": "0x"}, "storage": {}}
    zero, seven = (f"0x{word:064x}" for word in (0, 7))
    creator = {
        "balance": "=",
        "nonce": {"*": {"from": "0x1", "to": "0x2"}},
        "code": "=",
        "storage": {zero: {"*": {"from": seven, "to": zero}}},
    }
    assert list(changes.values())[1:-1] == [creator, new]  # between the sender and the coinbase


def test_the_parts_are_the_same_alone_and_together() -> None:
    scene = SCENES["a reason to revert"]
    nothing, everything = replay(scene), replay(scene, *REPLAY_PARTS)
    output = scene["traces"]["calls"]["output"]
    assert nothing == {"output": output, "trace": [], "stateDiff": None, "vmTrace": None}
    for part in REPLAY_PARTS:
        assert replay(scene, part) == nothing | {part: everything[part]}
    placed = RecordedScene(scene).trace(TraceOptions("parityCalls"))
    place = ("blockHash", "blockNumber", "transactionHash", "transactionPosition")
    assert everything["trace"] == [
        {k: v for k, v in each.items() if k not in place} for each in placed
    ]
