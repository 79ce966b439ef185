"""Transactions whose traces were recorded with another client, Foundry's anvil. They run here, too.

`anvil.json` has a list of scenes: the accounts, the block, the transaction, and the answer for each tracer. To record
it again, install anvil and run

    python -m tests.shard.calls.tracers.recorder PATH_TO_ANVIL
"""

import json
from pathlib import Path
from typing import Any, Final

import orjson

from quarkparsec.chain.transaction import Transaction
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.runners.validity import check
from quarkparsec.shard.calls.tracers.table import tracer_for
from quarkparsec.shard.calls.tracers.tracer import Coinbase, Traced, TracedState
from quarkparsec.shard.calls.tracing import run_traced
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, Wei
from quarkparsec.wire.traces import TraceOptions
from tests.runners.assembler import assemble
from tests.runners.scene import KEY, Scene

RECORDED: Final = Path(__file__).parent / "anvil.json"

SENDER: Final = Recipient(bytes.fromhex("f39fd6e51aad88f6f4ce6ab8827279cfffb92266"))
WEALTH: Final = 10**21
FEE_CAP: Final = 10**10

TRACERS: Final[dict[str, tuple[str, dict[str, bool], TraceOptions]]] = {
    "calls": ("callTracer", {"withLog": True}, TraceOptions("callTracer", with_log=True)),
    "before": ("prestateTracer", {}, TraceOptions("prestateTracer")),
    "changes": (
        "prestateTracer",
        {"diffMode": True},
        TraceOptions("prestateTracer", diff_mode=True),
    ),
    "steps": ("", {}, TraceOptions(enable_return_data=True)),
}
"""What was recorded: the tracer, its options, and these options here."""


def recorded() -> dict[str, dict[str, Any]]:
    """All scenes by name."""
    return {scene["name"]: scene for scene in json.loads(RECORDED.read_text())}


class RecordedScene:
    """A scene's accounts and block, and its transaction."""

    def __init__(self, recorded_scene: dict[str, Any]) -> None:
        self.scene: Final = Scene()
        self.scene.state.accounts.clear()
        self.scene.state.put(SENDER, WEALTH)
        for name, account in recorded_scene["accounts"].items():
            slots = {int(slot): word for slot, word in account["storage"].items()}
            code = _bytes(account["code"])
            self.scene.state.put(_bytes(name), account["balance"], 1, code, slots)
        block, asked = recorded_scene["block"], recorded_scene["transaction"]
        self.block: Final[BlockContext] = self.scene.block._replace(
            number=int(block["number"], 16),
            timestamp=int(block["timestamp"], 16),
            base_fee=Wei(int(block["baseFeePerGas"], 16)),
            gas_limit=Gas(int(block["gasLimit"], 16)),
            coinbase=Recipient(_bytes(block["miner"])),
            prevrandao=Hash32(_bytes(block["mixHash"])),
        )
        self.transaction: Final[Transaction] = self.scene.transaction(
            Recipient(_bytes(asked["to"])) if asked["to"] else None,
            sender=SENDER,
            nonce=0,
            data=_bytes(asked["data"]),
            value=asked["value"],
            gas_limit=asked["gas"],
            max_fee_per_gas=FEE_CAP,
        )

    def trace(self, options: TraceOptions, trial: Trial = FIRST_TRIAL) -> Any:
        """The transaction's trace. It changes nothing."""
        working = self.scene.working
        working.journal.begin_transaction(KEY)
        terms = check(working, self.transaction, self.block, self.block.gas_limit)
        tracer = tracer_for(options)
        state = TracedState(working, coinbase=Coinbase(self.block.coinbase))
        done = run_traced(state, self.transaction, self.block, terms, trial, tracer)
        assert isinstance(done, Done)
        traced = Traced(self.transaction, done, Epoch(self.block.number), None, 0)
        return orjson.loads(tracer.json(traced))


def stage_with(*programs, balance=0, storage=None):
    """A transaction that calls the first of these programs. Their addresses are 0xc0, 0xc1 and so on."""
    accounts = {
        address_of(number): {
            "code": "0x" + (each if isinstance(each, bytes) else assemble(each)).hex(),
            "balance": balance,
            "storage": storage or {},
        }
        for number, each in enumerate(programs)
    }
    transaction = {"to": address_of(0), "data": "0x", "value": 0, "gas": 1_000_000}
    return RecordedScene(
        recorded()["a payment"] | {"accounts": accounts, "transaction": transaction}
    )


def address_of(number):
    """The address of a program of `stage_with`."""
    return f"0x{0xC0 + number:040x}"


def _bytes(text: str) -> bytes:
    return bytes.fromhex(text[2:])
