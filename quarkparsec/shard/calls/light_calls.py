"""Runs calls, estimates, access lists and simulations in a gateway, on the rows that it has fetched (`block_rows`).

An *attempt* runs a query once. It returns the response if it has needed no guess, and otherwise the missing rows.
*Ordinary* calls use only words, codes, logs and precompiled contracts. They run in the native interpreter's *host*
alone (`runners.evm.native.trials`), and all others on a journal, as in a sandbox.

A call is *heavy* if an attempt takes too long, or does something that no clock can interrupt in time: it has a long
input, fills a large memory, or calls a slow precompiled contract. Only heavy calls need a sandbox.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final, NamedTuple

from quarkparsec.chain.fees import effective_gas_price
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT
from quarkparsec.errors import QuarkparsecError
from quarkparsec.primitives.cache import Cache
from quarkparsec.runners.batch import special_targets
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.call_message import CallMessage, decode_call, encode_call
from quarkparsec.runners.evm.call import Trial, check_fees, gas_of_data, result_of
from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.forks import RULES
from quarkparsec.runners.evm.native.interpreter import MachineCode, NativeInterpreter
from quarkparsec.runners.evm.native.trials import NotOrdinary, TrialResult, TrialRunner
from quarkparsec.runners.evm.rules import Precompile, Rules
from quarkparsec.runners.evm.world import World
from quarkparsec.runners.outcome import BatchResult
from quarkparsec.runners.trial import OutOfTime
from quarkparsec.shard.calls.block_rows import BlockRows, Row
from quarkparsec.shard.calls.cluster_state import ClusterState
from quarkparsec.shard.calls.dispatch import run_call_query
from quarkparsec.shard.calls.execution import (
    answer_estimate,
    block_of,
    estimated_blocks,
    gas_cap_in,
    to_answer,
)
from quarkparsec.shard.calls.messages import ChainParameters, SandboxResponse, TooHeavy
from quarkparsec.shard.calls.overriding import BALANCE_MAX
from quarkparsec.state.account import RESERVED_BYTE
from quarkparsec.types import RECIPIENT_BYTES, Recipient, Slot, Wei, home_key, shard_of
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.envelope import to_failure
from quarkparsec.wire.overrides import NO_OVERRIDES, AccountOverride, Overrides
from quarkparsec.wire.queries import (
    BlockEnvironment,
    CallResponse,
    EstimateGas,
    ListAccesses,
    ReadOnlyCall,
)
from quarkparsec.wire.simulation import Simulate, Simulated

MEMORY_BYTES_MAX: Final = 2**18
"""The memory of one frame of a light call. Hashing all of it, the slowest instruction, takes under a millisecond."""

INPUT_ITEMS_MAX: Final = 256
"""The size of a light call's input, in items that each take some microseconds before the clock is read: a listed or
overridden account or slot, or `_ITEM_BYTES` of data or code. An authorization counts as `_SIGNATURE_ITEMS`."""

_ITEM_BYTES: Final = 512
_SIGNATURE_ITEMS: Final = 16
_BLOCK_ITEMS: Final = 16
_LOG_ITEMS: Final = 8
_DATA_BYTES_MAX: Final = INPUT_ITEMS_MAX * _ITEM_BYTES

PRECOMPILE_GAS_MAX: Final = 20_000
"""The price of one precompiled contract's run in a light call: less than a millisecond."""

_LIGHT_PRECOMPILES: Final = frozenset((1, 2, 3, 4, 5, 0x100))
"""The others load libraries when they are first used, or have fallbacks that take seconds."""

SETTINGS_MAX: Final = 8
"""Blocks for which calls are kept prepared. Nearly all calls are in the latest block, or in the next one."""

Kind = type[ReadOnlyCall] | type[EstimateGas] | type[ListAccesses]


class _Contract(NamedTuple):
    """What an ordinary call needs of an account."""

    code: bytes
    key: int | None
    """The shard key of its words; None if they are spread."""
    has_words: bool
    missing: dict[Row, None]
    """The rows that have been guessed for it."""


class _OrdinaryState:
    """The `TrialState` of one block's rows."""

    def __init__(self, rows: BlockRows, special: frozenset[Recipient | None]) -> None:
        self.rows: Final = rows
        self._special: Final = special
        self._true: Final[dict[Recipient, _Contract]] = {}
        self._guessed: Final[dict[Recipient, _Contract]] = {}
        """The contracts whose rows are on their way. Many calls may ask for them meanwhile."""

    def code(self, recipient: Recipient) -> tuple[bytes, bool]:
        code, _, _, missing = self._true.get(recipient) or self._find(recipient)
        return code, not missing

    def word(self, recipient: Recipient, slot: Slot) -> tuple[int | None, bool]:
        _, key, has_words, missing = self._true.get(recipient) or self._find(recipient)
        if not has_words:
            return 0, not missing
        found = self.rows.word_or_guess(recipient, key, slot)
        return (found[0], False) if missing else found

    def _find(self, recipient: Recipient) -> _Contract:
        """Find the account of `recipient` in the rows. Raises NotOrdinary unless it has EVM code or none."""
        rows, guessed = self.rows, self._guessed.get(recipient)
        if guessed is not None and rows.rows.keys().isdisjoint(guessed.missing):
            rows.missing.update(guessed.missing)
            return guessed
        if recipient in self._special:
            raise NotOrdinary
        state, missing = ClusterState(rows), dict[Row, None]()
        earlier, rows.missing = rows.missing, missing
        try:
            account = state.account(recipient)
            code = rows.code(account.code_hash) if account and account.has_code else b""
        finally:
            earlier.update(missing)
            rows.missing = earlier
        if code and code[0] == RESERVED_BYTE:
            raise NotOrdinary
        key = None if account is None or recipient in state.joined else account.shard_key
        has_words = account is not None and account.storage_root != EMPTY_TRIE_ROOT
        found = _Contract(code, key, has_words, missing)
        if code or not missing:
            (self._guessed if missing else self._true)[recipient] = found
        return found


class Setting(NamedTuple):
    """What all light calls in one block on one state share."""

    environment: BlockEnvironment
    state: _OrdinaryState
    block: BlockContext
    priced: list[BlockContext]
    free: list[BlockContext]
    """The candidates for the block, as calls with fees and without fees see them."""
    gas_cap: int
    described: bytes
    """`block`, encoded for the host."""
    world: World


class _HostTrials:
    """The `Trials` of an ordinary call. They raise NotOrdinary if it proves to be none."""

    journal: Final = None

    def __init__(self, runner: TrialRunner, setting: Setting, call: CallMessage) -> None:
        self._runner: Final = runner
        self._state: Final = setting.state
        self._call: Final = call
        self._code: Final = setting.state.code(call.to or call.sender)[0]
        runner.begin(setting.state, setting.described, setting.world)

    def funds(self) -> int:
        if overridden := self._call.overrides.accounts:
            return min(from_amount(overridden[0].balance or b""), BALANCE_MAX)
        sender = ClusterState(self._state.rows).account(self._call.sender)
        return sender.balance if sender else 0

    def has_code(self) -> bool:
        return bool(self._code)

    def result(self, block: BlockContext, gas_limit: int, bought: int) -> tuple[TrialResult, int]:
        """Run the call as `run` does. Return the host's result, and the least gas that the call is charged."""
        call, price = self._call, 0
        if cap := call.max_fee_per_gas:
            check_fees(call, block)
            price = effective_gas_price(call, block.base_fee)
        if (cost := bought * cap + call.value) and cost > self.funds():
            raise NotOrdinary  # the journal knows why the money is lacking
        intrinsic, floor = gas_of_data(call, block, gas_limit)
        gas = gas_limit - intrinsic
        if not self._code:
            return TrialResult(BatchResult(None, gas, b"", 0, (), (), {}, []), slack=gas), floor
        return self._runner.run(call, self._code, gas, price, block), floor

    def run(self, block: BlockContext, gas_limit: int, bought: int) -> Trial:
        run, floor = self.result(block, gas_limit, bought)
        _stop_at_guess(self._state.rows)
        found, effects, replaced = run.result, dict[object, object](), dict[object, int]()
        if run.slack is None or run.has_read_time:  # otherwise no other run is compared with this
            effects = {**dict(enumerate(found.logs)), "output": found.output}
            for key, word in found.changed.items():
                effects[key] = int.from_bytes(word)
                parts: Any = key[:RECIPIENT_BYTES], key[RECIPIENT_BYTES:]
                replaced[key] = self._state.word(*parts)[0] or 0
        lowest = None if run.slack is None else max(gas_limit - run.slack, floor)
        result, failed = result_of(found, gas_limit, floor), run.failed_frames
        return Trial(result, effects, failed, replaced, gas_limit, lowest, bool(run.has_read_time))


class LightCalls:
    """Runs the light calls of one gateway, in one thread."""

    def __init__(
        self, chain: ChainParameters, machine: MachineCode, secret: bytes, out_of_time: OutOfTime
    ) -> None:
        """`out_of_time` raises TooHeavy once the current attempt has taken too long. `secret` seeds the hosts."""
        self._chain: Final = chain
        self._out_of_time: Final = out_of_time
        self._runner: Final = TrialRunner(machine, secret, MEMORY_BYTES_MAX)
        interpreter = NativeInterpreter(machine, secret, MEMORY_BYTES_MAX)
        self._evm: Final = {fork: _light_rules(RULES[fork], interpreter) for fork in RULES}
        self._settings: Final[Cache[tuple[BlockRows, BlockEnvironment], Setting]] = Cache(
            SETTINGS_MAX
        )
        self._states: Final[Cache[tuple[BlockRows, object], _OrdinaryState]] = Cache(SETTINGS_MAX)

    def setting(self, rows: BlockRows, environment: BlockEnvironment) -> Setting:
        """Return the setting of calls in `environment` on `rows`."""
        if (setting := self._settings.get((rows, environment))) is None:
            block = block_of(self._chain, rows.root_hash, environment)._replace(evm=self._evm)
            special = special_targets(block) | set(block.permissions.role_lists)
            state = self._states.get((rows, special)) or _OrdinaryState(rows, special)
            self._states.put((rows, special), state)
            priced = estimated_blocks(block, environment, NO_OVERRIDES)
            free = [candidate._replace(base_fee=Wei(0)) for candidate in priced]
            no_journal: Any = None
            rules, nobody = self._evm[block.fork], Recipient(b"")
            world = World(no_journal, block, rules, nobody, 0, self._out_of_time)
            gas_cap, described = gas_cap_in(self._chain, environment), self._runner.describe(block)
            setting = Setting(environment, state, block, priced, free, gas_cap, described, world)
            self._settings.put((rows, environment), setting)
        return setting

    def attempt(
        self, setting: Setting, kind: Kind, call: CallMessage | Simulate
    ) -> SandboxResponse | list[Row]:
        """Run `call` once, as a query of this `kind`. Return its response or its failure, or else the rows that it
        lacks. Raises TooHeavy."""
        rows = setting.state.rows
        rows.missing = {}
        try:
            response = self._run(setting, kind, call)
        except TooHeavy:
            raise
        except MemoryError:
            raise TooHeavy from None
        except QuarkparsecError as error:
            if not rows.missing:
                return to_failure(error)
        except Exception:
            if not rows.missing:  # guesses may contradict each other, as no state does
                raise
        return list(rows.missing) if rows.missing else response

    def _run(self, setting: Setting, kind: Kind, call: CallMessage | Simulate) -> SandboxResponse:
        rows, query = setting.state.rows, call
        if isinstance(query, CallMessage):
            if kind is EstimateGas:  # a method asks next whether the sender is a wallet with code
                rows.entry(query.sender, home_key(query.sender))
            is_plain = query.to and query.key is None
            is_plain = is_plain and (query.overrides == NO_OVERRIDES or _only_funds_sender(query))
            has_more = (
                query.access_list or query.authorizations or len(query.data) > _DATA_BYTES_MAX
            )
            if is_plain and not has_more and kind is not ListAccesses and setting.block.any_key:
                try:
                    return self._run_in_host(setting, kind, query)
                except NotOrdinary:
                    pass
            _check_size([(query, query.overrides)])
            count, key = rows.place.shard_count, query.frame_key
            encoded, environment = encode_call(query, key), setting.environment
            wanted = kind(shard_of(key, count), count, encoded, environment, "", query.overrides)
            return self._run_on_journal(setting, wanted)
        _check_size((None, block.overrides) for block in query.blocks)
        planned = (planned for block in query.blocks for planned in block.calls)
        _check_size((decode_call(one.call), NO_OVERRIDES) for one in planned)
        simulated = self._run_on_journal(setting, query)
        if isinstance(simulated, Simulated) and not rows.missing:
            _check_results(simulated)
        return simulated

    def _run_in_host(self, setting: Setting, kind: Kind, call: CallMessage) -> CallResponse:
        if call.max_priority_fee_per_gas:
            call = call.with_fee_cap(setting.block.base_fee)
        trials = _HostTrials(self._runner, setting, call)
        blocks = setting.priced if call.max_fee_per_gas else setting.free
        if kind is EstimateGas:
            return answer_estimate(self._chain, trials, call, blocks, setting.gas_cap)
        run, floor = trials.result(blocks[0], call.gas_limit, call.gas_limit)
        if run.result.error is None:
            return CallResponse(run.result.output, 0, "")  # only an error's message needs the gas
        return to_answer(None, result_of(run.result, call.gas_limit, floor))

    def _run_on_journal(
        self, setting: Setting, query: ReadOnlyCall | EstimateGas | ListAccesses | Simulate
    ) -> SandboxResponse:
        rows: Any = setting.state.rows
        rows.place = rows.place._replace(shard_id=query.shard_id)
        stop = partial(_stop_at_guess, rows)
        return run_call_query(self._chain, rows, query, self._out_of_time, setting.block, stop)


def _only_funds_sender(call: CallMessage) -> bool:
    """Return whether the overrides of `call` set its sender's balance, and nothing else. No ordinary call reads
    that."""
    accounts = call.overrides.accounts
    balance = accounts[0].balance if accounts else None
    only_balance = Overrides((AccountOverride(call.sender, balance=balance),))
    return balance is not None and call.overrides == only_balance


def _stop_at_guess(rows: BlockRows) -> None:
    """End an estimate after a run with a guess. Its search would only repeat that run."""
    if rows.missing:
        raise QuarkparsecError("a run has needed a guess")


def _check_size(inputs: Iterable[tuple[CallMessage | None, Overrides]]) -> None:
    """Raise TooHeavy if the calls and overrides in `inputs` have more than INPUT_ITEMS_MAX items in all."""
    items = 0
    for call, overrides in inputs:
        items += 1 + len(overrides.block.block_hashes) // _SIGNATURE_ITEMS
        for account in overrides.accounts[: INPUT_ITEMS_MAX + 1]:
            items += 1 + len(account.storage or ()) + len(account.code or b"") // _ITEM_BYTES
        if call is not None:
            items += len(call.data) // _ITEM_BYTES + _SIGNATURE_ITEMS * len(call.authorizations)
            items += sum(1 + len(slots) for _, slots in call.access_list[: INPUT_ITEMS_MAX + 1])
        if items > INPUT_ITEMS_MAX:
            raise TooHeavy


def _check_results(simulated: Simulated) -> None:
    """Raise TooHeavy if `simulated` has more than INPUT_ITEMS_MAX items. Rendering them would take longer than the
    run, and no clock counts that."""
    items = _BLOCK_ITEMS * len(simulated.blocks)
    for call in (call for block in simulated.blocks for call in block.calls):
        size_bytes = len(call.output) + sum(len(data) for _, _, data in call.logs)
        items += 1 + _LOG_ITEMS * len(call.logs) + size_bytes // _ITEM_BYTES
    if items > INPUT_ITEMS_MAX:
        raise TooHeavy


def _light_rules(rules: Rules, interpreter: NativeInterpreter) -> Rules:
    """Return `rules` with `interpreter`, and with precompiled contracts that raise TooHeavy unless they are quick."""
    precompiles = {
        address: Precompile(partial(_light_gas, address, precompile.gas), precompile.run)
        for address, precompile in rules.precompiles.items()
    }
    return rules._replace(run=interpreter.run, precompiles=precompiles)


def _light_gas(address: Recipient, gas_of: Callable[[CallData], int], data: CallData) -> int:
    if int.from_bytes(address) not in _LIGHT_PRECOMPILES:
        raise TooHeavy
    if (gas := gas_of(data)) > PRECOMPILE_GAS_MAX:
        raise TooHeavy
    return gas
