"""Queries at the edges of what the node allows get a result, or an error that says why not."""

import socket
from typing import Final

import pytest

from quarkparsec.limits import CALL_OUTPUT_BYTES_MAX
from tests.runners.assembler import assemble
from tests.system.attacks.target import HONEST, Target

pytestmark = pytest.mark.processes

CONTRACT: Final = "0x" + "12" * 20


def test_no_port_listens_on_other_addresses_by_default(target: Target) -> None:
    for port in (target.port, target.admin_port, *target.bus_ports.values()):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.2", port)).close()


@pytest.mark.parametrize(
    ("size_bytes", "words"),
    [(CALL_OUTPUT_BYTES_MAX + 1, "returns more than"), (2**40, "out of gas")],
)
def test_a_call_cannot_return_huge_data(target: Target, size_bytes: int, words: str) -> None:
    overrides = {CONTRACT: {"code": "0x" + assemble(f"{size_bytes} 0 RETURN").hex()}}
    assert words in target.refusal("eth_call", {"to": CONTRACT}, "latest", overrides)[1]


def test_a_sender_without_a_next_nonce_is_not_traced(target: Target) -> None:
    options = {
        "tracer": "prestateTracer",
        "tracerConfig": {"diffMode": True},
        "stateOverrides": {HONEST.address: {"nonce": hex(2**64 - 1)}},
    }
    call = {"from": HONEST.address, "to": CONTRACT}
    assert "nonce has max value" in target.refusal("debug_traceCall", call, "latest", options)[1]


def test_a_proof_stays_the_same_after_few_and_after_many_changes(target: Target) -> None:
    asked = ("eth_getProof", HONEST.address, ["0x0"], target.request("eth_blockNumber")["result"])
    proof = target.request(*asked)["result"]
    target.transfer()
    assert target.request(*asked)["result"] == proof
    target.send(data=assemble(" ".join(f"1 {slot} SSTORE" for slot in range(50))))
    assert target.request(*asked)["result"] == proof
    assert target.request("eth_getProof", HONEST.address, ["0x0"])["result"] != proof
