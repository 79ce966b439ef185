"""Records how anvil traces some transactions (`scenes`)."""

import json
import subprocess
import sys
import time
from typing import Any, Final, NamedTuple

from tests.cluster.free_port import free_port
from tests.runners.assembler import assemble, deploying
from tests.shard.calls.tracers.scenes import FEE_CAP, RECORDED, SENDER, TRACERS, WEALTH
from tests.system.processes.json_rpc import JsonRpc, NoAnswer

ONE, TWO, THREE = (f"0x{digit * 40}" for digit in "abc")

COUNTER: Final = assemble("0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE 0xbeef 32 0 LOG1 32 0 RETURN")
REASON: Final = bytes.fromhex("08c379a0") + (32).to_bytes(32) + (4).to_bytes(32) + b"poor"
REFUSER: Final = assemble(
    f"7 1 SSTORE 0x{REASON[:32].hex()} 0 MSTORE 0x{REASON[32:64].hex()} 32 MSTORE "
    f"0x{REASON[64:].ljust(32, bytes(1)).hex()} 64 MSTORE 100 0 REVERT"
)
SMALL_INIT: Final = "0x600160005360016000f3"


class Planned(NamedTuple):
    """A scene to record. Account ONE has `code`; TWO counts, and THREE refuses."""

    name: str
    code: str
    gas: int = 300_000
    value: int = 0
    creation: bytes = b""
    """If given, the transaction creates this instead of calling ONE."""


def _call(to: str, kind: str = "CALL", gas: str = "GAS", value: int = 0, output: int = 32) -> str:
    amount = f"{value} " if kind in ("CALL", "CALLCODE") else ""
    return f"{output} 0 0 0 {amount}{to} {gas} {kind} POP"


PLANNED: Final = (
    Planned("a payment", "", value=5),
    Planned(
        "calls of all kinds",
        " ".join(
            [_call(TWO, kind) for kind in ("CALL", "CALLCODE", "DELEGATECALL", "STATICCALL")]
        ),
    ),
    Planned(
        "a reason to revert", f"{_call(THREE)} RETURNDATASIZE 0 0 RETURNDATACOPY 100 0 REVERT"
    ),
    Planned("a call without enough gas", f"{_call(TWO, gas='2400')} 1 2 SSTORE STOP"),
    Planned("all gas used", "JUMPDEST 1 SLOAD POP 0 JUMP", gas=25_000),
    Planned("a payment that isn't covered", f"{_call(TWO, value=10**18)} STOP", value=3),
    Planned(
        "a payment that is covered",
        f"{_call(TWO, value=2)} {_call('0x77', value=1)} STOP",
        value=3,
    ),
    Planned(
        "a precompiled contract",
        "0x1234 0 MSTORE 32 0 32 0 4 GAS STATICCALL POP 0 MLOAD 0 SSTORE STOP",
    ),
    Planned("an invalid jump", "3 JUMP"),
    Planned("an unknown instruction", "1 POP INVALID"),
    Planned("too few words", "1 ADD"),
    Planned("the end of the code", "1 2 ADD"),
    Planned("words that go back to zero", "0 1 SSTORE 5 2 SSTORE 0 2 SSTORE 2 SLOAD STOP"),
    Planned(
        "contracts create others",
        f"{SMALL_INIT} 0 MSTORE 10 22 0 CREATE 9 10 22 0 CREATE2 EXTCODESIZE STOP",
    ),
    Planned("money for another account", f"{TWO} SELFDESTRUCT", value=9),
    Planned("a transaction that creates", "", creation=deploying(COUNTER)),
    Planned("a creation that fails", "", creation=REFUSER),
    Planned("a failure with logs", f"{_call(TWO)} 0 0 LOG0 0 0 REVERT"),
    Planned("many levels", "0 0 0 0 0 ADDRESS GAS CALL 0 SSTORE STOP", gas=32_000),
)


class _Anvil:
    def __init__(self, path: str) -> None:
        port = free_port()
        options = ("--port", str(port), "--hardfork", "prague", "--steps-tracing", "--silent")
        self.process: Final = subprocess.Popen([path, *options])
        self.request: Final = JsonRpc(f"http://127.0.0.1:{port}").request
        self._wait()

    def _wait(self) -> None:
        for _ in range(100):
            try:
                self.request("eth_chainId")
            except NoAnswer:
                time.sleep(0.05)
            else:
                return


def _record(anvil: _Anvil, planned: Planned) -> dict[str, Any]:
    codes = {ONE: assemble(planned.code), TWO: COUNTER, THREE: REFUSER}
    accounts = {
        name: {"balance": 0, "code": f"0x{code.hex()}", "storage": {"0": 7, "1": 8}}
        for name, code in codes.items()
    }
    start = anvil.request("evm_snapshot")
    anvil.request("anvil_setBalance", f"0x{SENDER.hex()}", hex(WEALTH))
    for name, code in codes.items():
        anvil.request("anvil_setCode", name, f"0x{code.hex()}")
        anvil.request("anvil_setNonce", name, "0x1")
        for slot, word in (("0x0", 7), ("0x1", 8)):
            anvil.request("anvil_setStorageAt", name, slot, f"0x{word:064x}")
    transaction = {
        "to": None if planned.creation else ONE,
        "data": f"0x{planned.creation.hex()}",
        "value": planned.value,
        "gas": planned.gas,
    }
    asked = transaction | {"from": f"0x{SENDER.hex()}", "value": hex(planned.value)}
    fees = {"gas": hex(planned.gas), "maxFeePerGas": hex(FEE_CAP), "maxPriorityFeePerGas": "0x1"}
    sent = anvil.request("eth_sendTransaction", asked | fees)
    while anvil.request("eth_getTransactionReceipt", sent) is None:
        time.sleep(0.01)
    block = anvil.request("eth_getBlockByNumber", "latest", False)
    traces = {}
    for name, (tracer, config, _) in TRACERS.items():
        options = (
            {"tracer": tracer, "tracerConfig": config} if tracer else {"enableReturnData": True}
        )
        traces[name] = anvil.request("debug_traceTransaction", sent, options)
    shown = ("number", "timestamp", "baseFeePerGas", "gasLimit", "miner", "mixHash")
    anvil.request("evm_revert", start)
    return {
        "name": planned.name,
        "accounts": accounts,
        "block": {name: block[name] for name in shown},
        "transaction": transaction,
        "traces": traces,
    }


def main(path: str) -> None:
    """Record all scenes."""
    anvil = _Anvil(path)
    try:
        scenes = [_record(anvil, planned) for planned in PLANNED]
    finally:
        anvil.process.kill()
        anvil.process.wait()
    lines = ",\n".join(json.dumps(scene, separators=(",", ":")) for scene in scenes)
    RECORDED.write_text(f"[\n{lines}\n]\n")


if __name__ == "__main__":
    main(sys.argv[1])
