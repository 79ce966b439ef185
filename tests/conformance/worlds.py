"""One small state in three EVMs: ours, revm and unmodified py-evm, all under Prague.

Gas is free and the coinbase isn't paid, so the comparison covers only what the EVM did.
"""

import pickle
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple, Protocol, Self

from eth.constants import BLANK_ROOT_HASH
from eth.db.atomic import AtomicDB
from eth.vm.execution_context import ExecutionContext
from eth.vm.forks.prague import PragueState
from eth.vm.forks.prague.transactions import PragueTransactionBuilder
from eth_keys import keys

from quarkparsec.chain.transaction import AccessList, Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.dispatch import execute
from quarkparsec.state.place import Place
from quarkparsec.state.working_state import WorkingState
from quarkparsec.types import Recipient, ShardId, Slot
from tests.conformance.oracles import PYTHON
from tests.runners.scene import CHAIN_ID, COINBASE, ETHER, KEY, Scene
from tests.runners.scene import done as ended

SECRET = keys.PrivateKey(b"\x11" * 32)
SENDER = Recipient(SECRET.public_key.to_canonical_address())
SLOTS = range(3)
"""The storage slots that are compared."""


class Sending(NamedTuple):
    """One transaction from SENDER."""

    to: bytes | None
    data: bytes
    value: int
    gas_limit: int
    access_list: AccessList = ()


class Ending(NamedTuple):
    """The visible result of a transaction."""

    succeeded: bool
    gas_used: int
    output: bytes
    logs: tuple[tuple[bytes, tuple[bytes, ...], bytes], ...]
    storage: dict[bytes, tuple[int, ...]]
    balances: dict[bytes, int]


class World(Protocol):
    def send(self, sending: Sending) -> Ending:
        """Execute a transaction on the state that the earlier ones left."""


class Ours:
    """Our executor with a journal."""

    def __init__(self, contracts: Mapping[bytes, bytes]) -> None:
        self.contracts = contracts
        self.scene = Scene(base_fee=0)
        self.scene.working = WorkingState(self.scene.state, Place(ShardId(0), 1))
        self.scene.state.put(SENDER, ETHER)
        for recipient, code in contracts.items():
            self.scene.contract(Recipient(recipient), code)

    def send(self, sending: Sending) -> Ending:
        done = ended(
            execute(self.scene.working, self._transaction(sending), KEY, self.scene.block)
        )
        watched = [Recipient(recipient) for recipient in self.contracts]
        return Ending(
            done.status == 1,
            done.gas_used,
            done.output,
            tuple((log.recipient, log.topics, log.data) for log in done.logs),
            {at: tuple(self.scene.slot(at, slot) for slot in SLOTS) for at in watched},
            {at: self.scene.entry(at).balance for at in watched},
        )

    def _transaction(self, sending: Sending) -> Transaction:
        return self.scene.transaction(
            Recipient(sending.to) if sending.to else None,
            sender=SENDER,
            nonce=self.scene.entry(SENDER).nonce,
            data=sending.data,
            value=sending.value,
            gas_limit=sending.gas_limit,
            max_fee_per_gas=0,
            max_priority_fee_per_gas=0,
            access_list=sending.access_list,
        )


class Revm:
    """revm in a process of its own, as a context manager. It neither increments nonces nor creates contracts."""

    def __enter__(self) -> Self:
        command = [PYTHON, "-I", Path(__file__).with_name("revm_server.py")]
        self._server = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        return self

    def __exit__(self, *_: object) -> None:
        self._server.communicate()

    def call(self, contracts: Mapping[bytes, bytes], sending: Sending) -> Ending:
        """Execute one transaction on a new state with these contracts."""
        assert sending.to is not None
        assert not sending.access_list
        ours = Scene(base_fee=0).block
        block = {
            "number": ours.number,
            "coinbase": _hex(COINBASE),
            "timestamp": ours.timestamp,
            "basefee": 0,
            "gas_limit": ours.gas_limit,
            "prevrandao": ours.prevrandao,
            "difficulty": 0,
            "excess_blob_gas": 0,
        }
        call = {
            "caller": _hex(SENDER),
            "to": _hex(sending.to),
            "calldata": sending.data,
            "value": sending.value,
            "gas": sending.gas_limit,
            "gas_price": 0,
        }
        codes = {_hex(recipient): code for recipient, code in contracts.items()}
        pickle.dump(
            (CHAIN_ID, block, {_hex(SENDER): ETHER}, codes, call, SLOTS), self._server.stdin
        )
        self._server.stdin.flush()
        ending = Ending(*pickle.load(self._server.stdout))  # noqa: S301 - from our own process
        # pyrevm's message call ignores EIP-7623.
        return ending._replace(gas_used=max(ending.gas_used, floor(sending.data)))


class PyEvm:
    """Unmodified py-evm, with its own account database, opcode loop and transaction executor."""

    def __init__(self, contracts: Mapping[bytes, bytes]) -> None:
        self.contracts = contracts
        block = Scene(base_fee=0).block
        hashes = [keccak(str(number).encode()) for number in range(block.number - 1, -1, -1)]
        context = ExecutionContext(
            COINBASE,
            block.timestamp,
            block.number,
            0,
            block.prevrandao,
            block.gas_limit,
            hashes,
            CHAIN_ID,
            0,
            0,
        )
        self.state = PragueState(AtomicDB(), context, BLANK_ROOT_HASH)
        self.state.set_balance(SENDER, ETHER)
        for recipient, code in contracts.items():
            self.state.set_code(recipient, code)
            self.state.set_nonce(recipient, 1)
        self.state.lock_changes()

    def send(self, sending: Sending) -> Ending:
        transaction = self._transaction(sending)
        executor = self.state.get_transaction_executor()
        message = executor.build_evm_message(transaction)
        computation = executor.build_computation(message, transaction)
        used = sending.gas_limit - computation.get_gas_remaining()
        used -= min(computation.get_gas_refund(), used // 5)
        executor.finalize_computation(transaction, computation)
        self.state.lock_changes()
        self.state.clear_transient_storage()
        return Ending(
            computation.is_success,
            max(used, floor(sending.data)),
            computation.output,
            tuple(
                (account, tuple(topic.to_bytes(32, "big") for topic in topics), data)
                for account, topics, data in computation.get_log_entries()
            ),
            {
                at: tuple(self.state.get_storage(at, slot) for slot in SLOTS)
                for at in self.contracts
            },
            {at: self.state.get_balance(at) for at in self.contracts},
        )

    def _transaction(self, sending: Sending) -> Any:
        access_list = [
            (recipient, [int.from_bytes(slot, "big") for slot in slots])
            for recipient, slots in sending.access_list
        ]
        unsigned = PragueTransactionBuilder.new_unsigned_dynamic_fee_transaction(
            CHAIN_ID,
            self.state.get_nonce(SENDER),
            0,
            0,
            sending.gas_limit,
            sending.to or b"",
            sending.value,
            sending.data,
            access_list,
        )
        return unsigned.as_signed_transaction(SECRET)


def floor(data: bytes) -> int:
    """The minimum gas that a transaction pays (EIP-7623)."""
    return 21_000 + sum(10 if byte == 0 else 40 for byte in data)


def slot(number: int) -> Slot:
    return Slot(number.to_bytes(32, "big"))


def _hex(data: bytes) -> str:
    return "0x" + data.hex()
