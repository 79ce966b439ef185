"""What tracers make of the same calls."""

from typing import Any

from quarkparsec.wire.traces import CallFilter, TraceOptions
from tests.shard.calls.tracers.recorder import ONE, THREE, TWO
from tests.shard.calls.tracers.scenes import (
    SENDER,
    RecordedScene,
    address_of,
    recorded,
    stage_with,
)

SCENES = recorded()
SENT_BY = "0x" + SENDER.hex()


def trace(scene: str, tracer: str, **options: Any) -> Any:
    return RecordedScene(SCENES[scene]).trace(TraceOptions(tracer, **options))


def test_only_the_call_of_the_transaction_is_shown_if_no_other_is_wanted() -> None:
    whole = trace("calls of all kinds", "callTracer")
    assert len(whole.pop("calls")) == 4
    assert trace("calls of all kinds", "callTracer", only_top_call=True) == whole


def test_a_flat_list_says_where_each_call_is_in_the_tree() -> None:
    flat = trace("calls of all kinds", "flatCallTracer")
    assert [call["traceAddress"] for call in flat] == [[], [0], [1], [2], [3]]
    assert flat[0]["subtraces"] == 4


def test_parity_has_its_own_words_and_no_result_of_a_failure() -> None:
    top, refused = trace("a reason to revert", "parityCalls")
    assert (top["error"], refused["error"]) == ("Reverted", "Reverted")
    assert "result" not in refused
    geth = trace("a reason to revert", "flatCallTracer")
    assert geth[1]["error"] == "execution reverted"
    assert geth[1]["result"]["output"].startswith("0x08c379a0")


def test_the_gas_before_the_first_call_only_counts_in_geth() -> None:
    geth, parity = (trace("a payment", tracer)[0] for tracer in ("flatCallTracer", "parityCalls"))
    assert geth["result"]["gasUsed"] == "0x5208"
    assert parity["result"]["gasUsed"] == "0x0"


def test_calls_of_precompiled_contracts_are_left_out_of_flat_lists() -> None:
    assert len(trace("a precompiled contract", "flatCallTracer")) == 1
    assert len(trace("a precompiled contract", "flatCallTracer", include_precompiles=True)) == 2


def test_parity_shows_a_call_of_a_precompiled_contract_only_if_it_pays():
    for value, shown in ((0, []), (5, ["0x5"])):
        prepared = stage_with(f"0 0 0 0 {value} 4 GAS CALL", balance=5)
        inner = prepared.trace(TraceOptions("parityCalls"))[1:]
        assert [each["action"]["value"] for each in inner] == shown


def test_functions_are_counted_by_their_selectors() -> None:
    scene = SCENES["a payment"]
    asked = scene["transaction"] | {"data": "0x123456780000"}
    prepared = RecordedScene(scene | {"transaction": asked})
    assert prepared.trace(TraceOptions("4byteTracer")) == {"0x12345678-2": 1}
    assert prepared.trace(TraceOptions("noopTracer")) == {}


def test_otterscan_gets_a_list_with_depths() -> None:
    calls = trace("a payment that is covered", "otsCalls")
    assert [(call["depth"], call["to"]) for call in calls[:2]] == [(0, ONE), (1, TWO)]


def test_otterscan_gets_payments_creations_and_deletions_that_took_effect() -> None:
    def kinds(scene: str) -> list[tuple[int, str]]:
        return [(each["type"], each["value"]) for each in trace(scene, "otsOperations")]

    assert kinds("a payment that is covered") == [(0, "0x2"), (0, "0x1")]
    assert kinds("contracts create others") == [(2, "0x0"), (3, "0x0")]
    assert kinds("money for another account") == [(1, "0x9")]
    assert kinds("a reason to revert") == []


def test_otterscan_gets_no_payment_for_running_the_code_of_another_account() -> None:
    payee, library = address_of(1), address_of(2)
    runs = f"0 0 0 0 {library} GAS DELEGATECALL 0 0 0 0 3 {library} GAS CALLCODE"
    stage = stage_with(f"0 0 0 0 5 {payee} GAS CALL", runs, "STOP", balance=9)
    (payment,) = stage.trace(TraceOptions("otsOperations"))
    assert (payment["to"], payment["value"]) == (payee, "0x5")


def test_otterscan_gets_what_a_transaction_reverted_with() -> None:
    assert trace("a reason to revert", "otsRevertData").startswith("0x08c379a0")
    assert trace("a payment", "otsRevertData") == "0x"


def test_a_refusal_is_explained() -> None:
    (call,) = trace("a reason to revert", "callTracer")["calls"]
    assert (call["to"], call["revertReason"]) == (THREE, "poor")
    assert call["from"] == ONE
    assert trace("a reason to revert", "callTracer")["from"] == SENT_BY


def only(account: str) -> frozenset[bytes]:
    return frozenset({bytes.fromhex(account[2:])})


def test_a_search_finds_calls_creations_and_deletions_by_both_sides() -> None:
    for scene in ("calls of all kinds", "contracts create others", "money for another account"):
        for call in trace(scene, "parityCalls"):
            action, created = call["action"], (call.get("result") or {}).get("address")
            sender = only(action.get("from", action.get("address")))
            recipient = only(action.get("to", action.get("refundAddress", created)))
            nobody = frozenset({bytes(20)})
            assert call in trace(scene, "parityCalls", calls=CallFilter(sender, recipient))
            assert call in trace(scene, "parityCalls", calls=CallFilter(sender, nobody, True))
            assert trace(scene, "parityCalls", calls=CallFilter(sender, nobody)) == []
            assert next(iter(call)) == "action", "trace_filter counts calls by this"


def test_a_creation_that_failed_has_no_recipient() -> None:
    scene = SCENES["a payment"]
    asked = scene["transaction"] | {"to": None, "data": "0xfe", "gas": 100_000}
    prepared = RecordedScene(scene | {"transaction": asked})
    (call,) = prepared.trace(TraceOptions("otsCalls"))
    assert (
        prepared.trace(TraceOptions("parityCalls", calls=CallFilter(recipients=only(call["to"]))))
        == []
    )


def test_a_search_for_transactions_only_learns_whether_an_account_was_called() -> None:
    for account, is_called in ((TWO, True), (SENT_BY, False)):
        wanted = CallFilter(recipients=only(account))
        assert trace("a payment that is covered", "otsHasCall", calls=wanted) is is_called
