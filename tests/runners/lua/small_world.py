"""A world of Lua contracts without shards, fees and an EVM. It keeps to the rules of runners/host.py."""

from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from quarkparsec.chain.rules import LATEST_REVISION
from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.faults import OutOfGas, Revert, VMError, WriteProtection
from quarkparsec.runners.host import CallReturn
from quarkparsec.runners.lua import deployable, run
from quarkparsec.runners.lua.abi import AbiValue, decode, encode
from quarkparsec.runners.lua.interface import signature_of
from quarkparsec.types import Gas, Hash32, Recipient, Wei

ALICE, BOB, CAROL = (Recipient(bytes([number]) * 20) for number in (0xA1, 0xB0, 0xCA))
GAS = 30_000_000
ACCESS_GAS = 100
PAIR_HASH_GAS = 42
STORE_GAS = 2900
LOG_GAS = 375

BLOCK = BlockContext(
    chain_id=20803,
    number=7,
    timestamp=1_800_000_000,
    gas_limit=Gas(30_000_000),
    base_fee=Wei(7),
    coinbase=Recipient(b"\xc0" * 20),
    prevrandao=Hash32(b"\x99" * 32),
    block_hash=lambda _: None,
    fork="prague",
    any_key=True,
    everywhere=frozenset(),
)


def number(recipient: Recipient) -> int:
    """An address as programs see it."""
    return int.from_bytes(recipient, "big")


@dataclass
class State:
    """Everything that a failed call must leave as it was."""

    codes: dict[Recipient, bytes] = field(default_factory=dict)
    balances: dict[Recipient, int] = field(default_factory=dict)
    words: dict[tuple[bytes, ...], int] = field(default_factory=dict)
    logs: list[tuple[Recipient, tuple[Hash32, ...], bytes]] = field(default_factory=list)


@dataclass
class Result:
    """How a call has ended."""

    error: str | None
    """The name of the exception."""
    output: bytes
    gas_used: int

    @property
    def reason(self) -> str:
        """The text of Error(string)."""
        assert self.output[:4].hex() == "08c379a0", self
        (text,) = decode(signature_of("error Error(string)").inputs, self.output[4:])
        assert isinstance(text, bytes)
        return text.decode()

    @property
    def panic(self) -> int:
        """The code of Panic(uint256)."""
        assert self.output[:4].hex() == "4e487b71", self
        return int.from_bytes(self.output[4:], "big")


class SmallWorld:
    """Accounts that call each other."""

    def __init__(self, revision: int = LATEST_REVISION) -> None:
        self.state = State()
        self.block = BLOCK._replace(revision=revision)

    def deploy(
        self, source: str | bytes, arguments: bytes = b"", *, at: Recipient = BOB, **options: Any
    ) -> Result:
        """Create a contract by its init code."""
        text = source.encode() if isinstance(source, str) else source
        result = self.run(deployable(text) + arguments, b"", at, **options)
        if result.error is None:
            self.state.codes[at] = result.output
        return result

    def call(self, line: str, *values: AbiValue, at: Recipient = BOB, **options: Any) -> Result:
        """Call a function that a line of an interface describes."""
        signature = signature_of(line)
        data = signature.selector + encode(signature.inputs, values)
        return self.run(self.state.codes[at], data, at, **options)

    def request(self, line: str, *values: AbiValue, at: Recipient = BOB, **options: Any) -> Any:
        """Call a function, which must succeed, and return its only result."""
        result = self.call(line, *values, at=at, **options)
        assert result.error is None, result
        (value,) = decode(signature_of(line).outputs, result.output)
        return value

    def run(
        self,
        code: bytes,
        data: bytes,
        contract: Recipient,
        *,
        caller: Recipient = ALICE,
        value: int = 0,
        gas: int = GAS,
        is_static: bool = False,
        host_type: type[SmallHost] | None = None,
        translations: dict[bytes, Any] | None = None,
    ) -> Result:
        """Run code in a frame of its own. Without `translations`, a transaction begins."""
        host = (host_type or SmallHost)(self, code, data, contract, caller, value, gas, is_static)
        if translations is not None:
            host.translations = translations
        before = deepcopy(self.state)
        try:
            run(host)
        except VMError as error:
            self.state = before
            if not isinstance(error, Revert):
                host.gas, host.output = 0, b""
            return Result(type(error).__name__, host.output, gas - host.gas)
        return Result(None, host.output, gas - host.gas)


class SmallHost:
    """One running call."""

    gas_price = 9

    def __init__(
        self,
        world: SmallWorld,
        code: bytes,
        data: bytes,
        contract: Recipient,
        caller: Recipient,
        value: int,
        gas: int,
        is_static: bool,
    ) -> None:
        self.world = world
        self.block = world.block
        self.translations: dict[bytes, Any] = {}
        self.code = code
        self.data = data
        self.contract = contract
        self.caller = caller
        self.origin = ALICE
        self.value = value
        self.gas = gas
        self.is_static = is_static
        self.output = b""

    def consume_gas(self, amount: int) -> None:
        assert amount >= 0
        if amount > self.gas:
            raise OutOfGas
        self.gas -= amount

    def hash_pair(self, first: bytes, second: bytes) -> Hash32:
        self.consume_gas(PAIR_HASH_GAS)
        return keccak(first + second)

    def load(self, slot: Hash32) -> int:
        return self._load(self.contract, slot)

    def store(self, slot: Hash32, word: int) -> None:
        self._store((self.contract, slot), word)

    def load_row(self, owner: Recipient, slot: Hash32) -> int:
        return self._load(self.contract, owner, slot)

    def store_row(self, owner: Recipient, slot: Hash32, word: int) -> None:
        self._store((self.contract, owner, slot), word)

    def credit_row(self, owner: Recipient, slot: Hash32, amount: int) -> None:
        key = (self.contract, owner, slot)
        self._store(key, (self.world.state.words.get(key, 0) + amount) % 2**256)

    def balance(self, recipient: Recipient) -> int:
        self.consume_gas(ACCESS_GAS)
        return self.world.state.balances.get(recipient, 0)

    def has_code(self, recipient: Recipient) -> bool:
        self.consume_gas(ACCESS_GAS)
        return recipient in self.world.state.codes

    def call(
        self,
        to: Recipient,
        data: bytes,
        *,
        value: int = 0,
        gas: int | None = None,
        is_static: bool = False,
    ) -> CallReturn:
        self.consume_gas(ACCESS_GAS)
        self._change(bool(value))
        balances = self.world.state.balances
        if balances.get(self.contract, 0) < value:
            return CallReturn(False, b"")
        most = self.gas - self.gas // 64
        given = most if gas is None else min(gas, most)
        self.gas -= given
        before = deepcopy(self.world.state)
        balances[self.contract] = balances.get(self.contract, 0) - value
        balances[to] = balances.get(to, 0) + value
        code = self.world.state.codes.get(to)
        if code is None:
            self.gas += given
            return CallReturn(True, b"")
        static = is_static or self.is_static
        result = self.world.run(
            code,
            data,
            to,
            caller=self.contract,
            value=value,
            gas=given,
            is_static=static,
            translations=self.translations,
        )
        self.gas += given - result.gas_used
        if result.error is not None:
            self.world.state = before
        return CallReturn(result.error is None, result.output)

    def log(self, topics: tuple[Hash32, ...], data: bytes) -> None:
        self._change(True)
        self.consume_gas(LOG_GAS * (1 + len(topics)) + 8 * len(data))
        self.world.state.logs.append((self.contract, topics, data))

    def _load(self, *key: bytes) -> int:
        self.consume_gas(ACCESS_GAS)
        return self.world.state.words.get(key, 0)

    def _store(self, key: tuple[bytes, ...], word: int) -> None:
        assert 0 <= word < 2**256
        self._change(True)
        self.consume_gas(STORE_GAS)
        self.world.state.words[key] = word

    def _change(self, is_change: bool) -> None:
        if is_change and self.is_static:
            raise WriteProtection


def topic(text: str) -> Hash32:
    """The topic of an event, by its canonical signature."""
    return keccak(text.encode())


def evaluate(
    expression: str, before: str = "", *, returns: str = "uint256", **options: Any
) -> Any:
    """The value of an expression in a contract, after some statements."""
    result = outcome(f"{before}\n return {expression}", returns=returns, **options)
    assert result.error is None, (result, result.output)
    (value,) = decode(signature_of(f"f() returns ({returns})").outputs, result.output)
    return value


def outcome(body: str, *, returns: str = "", outside: str = "", **options: Any) -> Result:
    """Run the body of a function in a new contract."""
    world = SmallWorld()
    source = (
        f'contract {{ "function f() returns ({returns})" }}\n{outside} function f() {body}\n end'
    )
    created = world.deploy(source)
    assert created.error is None, (created, created.output)
    return world.call("f()", **options)
