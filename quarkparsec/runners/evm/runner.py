"""Executes a checked transaction in the EVM: buy gas, run, refund.

The sender pays gas used × gas price. The coinbase's part, the tip, is returned in `Done` but not credited yet:
otherwise every transaction would write the coinbase's account, and none could run in parallel. Lane 4 pays the
coinbase once per epoch.

A transaction that touches something of another shard ends in NeedKeys, with all its effects undone. Under a ticket,
it runs again with copies of that (`state.readers`, `state.missing`).

An unexpected error, such as a lack of memory, is a fault of this node, and never a result of the transaction. The run
is undone, the journal notes the fault, and the plain interpreter tries again. But if the error has interrupted the
journal itself, its undo log may be wrong. Then the error is raised on, and the whole draft of the block is dropped.
"""

from collections.abc import Sequence
from traceback import walk_tb

from quarkparsec.chain.fees import gas_after_refund
from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import ExecutionFault, InvariantBroken, QuarkparsecError
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.authorizations import apply_authorizations
from quarkparsec.runners.evm.faults import reason_for
from quarkparsec.runners.evm.forks import rules_in
from quarkparsec.runners.evm.outermost import (
    Outermost,
    give_up,
    make_warm,
    run_outermost,
)
from quarkparsec.runners.evm.rules import Rules
from quarkparsec.runners.evm.watched import Watcher, watched
from quarkparsec.runners.evm.world import OutOfTime, World
from quarkparsec.runners.outcome import (
    FAILURE,
    SUCCESS,
    BatchCall,
    BatchResult,
    Done,
    NeedKeys,
    Outcome,
    ReadWord,
)
from quarkparsec.runners.trial import FIRST_TRIAL, Trial, is_given_up
from quarkparsec.runners.validity import GasTerms
from quarkparsec.state.journal import Fault, Journal
from quarkparsec.state.missing import KeysNeeded
from quarkparsec.types import Gas, Wei
from quarkparsec.wire.borrowing import RowCredit


def run_in_evm(
    journal: Journal,
    transaction: Transaction,
    block: BlockContext,
    terms: GasTerms,
    trial: Trial = FIRST_TRIAL,
) -> Outcome:
    """Run the validated `transaction` in the EVM, in the journal's open transaction. After an internal error of this
    node, undo the run and retry once with the plain interpreter.

    Raises ExecutionFault if that fails, too. The transaction has changed nothing then. After any other error, the
    journal can't be used any more.
    """
    rules = rules_in(block)
    for _ in range(2):
        try:
            return _run_once(rules, journal, transaction, block, terms, trial)
        except QuarkparsecError, InvariantBroken, OutOfTime:
            raise
        except Exception as error:
            if _must_end_run(error):
                raise
            journal.faults.append(Fault(transaction.hash, error))
            # A retry would take the placeholders for real values.
            if journal.accounts.missing:
                return _missing(journal, transaction)
            journal.rollback(0)
            journal.forget_run()
            rules = rules._replace(run=interpreter.run)
    cause = journal.faults[-1].error
    raise ExecutionFault(
        f"internal error while executing transaction 0x{transaction.hash.hex()}: {cause!r}"
    ) from cause


def run_batch(
    journal: Journal,
    block: BlockContext,
    calls: Sequence[BatchCall],
    read_word: ReadWord,
    reports_accesses: bool,
) -> tuple[list[BatchResult], object]:
    """Run `calls` in the native interpreter, up to the first that a batch doesn't support (`native.batches`). Nothing
    is written to `journal`.

    Return the results, and the value for `journal.version` once the caller has written their changed words. Without
    the native interpreter, or after an internal error, return no results: `run_in_evm` then runs the calls one by
    one.
    """
    rules = rules_in(block)
    if rules.run_batch is not None:
        world = World(journal, block, rules, calls[0][0].sender, 0)
        world.signature_checks = journal.signature_checks
        try:
            return rules.run_batch(world, calls, read_word, reports_accesses)  # type: ignore[no-any-return]
        except QuarkparsecError, InvariantBroken:
            raise
        except Exception as error:
            if _must_end_run(error):
                raise
            journal.faults.append(Fault(calls[0][0].hash, error))
    return [], journal.version


def _must_end_run(error: Exception) -> bool:
    """Return whether `error` forbids a retry: it was raised inside an operation of the journal, which may be half
    done, or by a debugger that is quitting.
    """
    package = Journal.__module__.rpartition(".")[0]  # it has the readers, too
    modules = (frame.f_globals.get("__name__", "") for frame, _ in walk_tb(error.__traceback__))
    return any(module.startswith(f"{package}.") or module == "bdb" for module in modules)


def run_with_watcher(
    journal: Journal,
    transaction: Transaction,
    block: BlockContext,
    terms: GasTerms,
    trial: Trial,
    watcher: Watcher,
) -> Outcome:
    """Run a transaction with `watcher` as its tracer. The transaction has already been executed, or its effects
    will be discarded.

    Raises OutOfTime, and the watcher's errors.
    """
    rules = watched(rules_in(block), watcher)
    return _run_once(rules, journal, transaction, block, terms, trial)


def _run_once(
    rules: Rules,
    journal: Journal,
    transaction: Transaction,
    block: BlockContext,
    terms: GasTerms,
    trial: Trial,
) -> Outcome:
    sender = transaction.sender
    world = World(journal, block, rules, sender, terms.gas_price, trial.out_of_time)
    world.signature_checks = journal.signature_checks
    world.creates_at_home = block.creates_at_home(transaction)
    interpreter.watch_hashes(world, trial.hashed)
    try:
        outermost, gas_used = _run(world, transaction, terms, trial.abandoned_gas)
        end(world)
    except KeysNeeded as stop:
        return _missing(journal, transaction, stop)
    except QuarkparsecError, InvariantBroken:
        if not journal.accounts.missing:
            raise
        return _missing(journal, transaction)  # the error may be due to placeholders
    fault, credited = outermost.fault, journal.row_credits
    return Done(
        FAILURE if fault else SUCCESS,
        gas_used,
        Wei(gas_used * terms.tip),
        tuple(world.logs),
        outermost.output,
        outermost.contract,
        reason_for(fault) if fault else None,
        trial.abandoned_gas,
        tuple([RowCredit.of(*credit) for credit in credited.items()]) if credited else (),
        tuple(sorted(world.callees)) if world.callees else (),
    )


def _missing(
    journal: Journal, transaction: Transaction, stop: KeysNeeded | None = None
) -> NeedKeys:
    """Undo the run of `transaction`, and return NeedKeys with the entries of other shards that it lacked, including
    those in the exception `stop`."""
    noted = journal.accounts.missing.needs(journal.touches(()))
    last = () if stop is None else stop.needs
    left = 0 if stop is None else stop.gas_left
    written = frozenset(journal.touched.union(journal.originals))
    journal.rollback(0)
    gas_used = 0 if left is None else transaction.gas_limit - left
    return NeedKeys(noted + last, Gas(gas_used), written)


def _run(
    world: World, transaction: Transaction, terms: GasTerms, abandoned_gas: Gas
) -> tuple[Outermost, Gas]:
    """Charge the sender for the gas limit, run the outermost frame, and refund the unused gas. Return the frame's
    result and the gas used. Raises KeysNeeded if the run has used placeholders."""
    journal, sender, limit = world.journal, transaction.sender, transaction.gas_limit
    journal.charge(sender, limit * terms.gas_price)
    if abandoned_gas and is_given_up(transaction, abandoned_gas):
        outermost = give_up(world, transaction.to)
    else:
        make_warm(world, transaction.to, transaction.access_list)
        journal.accounts.missing.begin(is_reconnaissance=True)
        if transaction.authorizations:
            apply_authorizations(world, transaction.authorizations)
        gas = limit - terms.intrinsic_gas
        outermost = run_outermost(world, transaction.to, transaction.value, transaction.data, gas)
        if journal.accounts.missing:
            # The exception isn't kept in a variable: it would form a cycle with its traceback, and keep the whole
            # round in memory.
            raise KeysNeeded(gas_left=outermost.gas_left)
    gas_used = gas_after_refund(limit - outermost.gas_left, world.refund, terms.floor_gas)
    journal.add_balance(sender, (limit - gas_used) * terms.gas_price)
    return outermost, Gas(gas_used)


def end(world: World) -> None:
    """Delete contracts that destroyed themselves, and accounts that are now empty."""
    for recipient in world.destroyed:
        world.journal.destroy(recipient)
    world.journal.burn(world.burned)
    world.journal.end_transaction()
