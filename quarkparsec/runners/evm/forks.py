"""The EVM's rules in each fork, which follow from its features (`chain.fork`)."""

from collections.abc import Callable
from typing import Any, Final

from quarkparsec.chain.fork import FEATURES, Fork
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.frame_host import run_reserved
from quarkparsec.runners.evm.instructions.creations import run_creation
from quarkparsec.runners.evm.instructions.table import instructions_with
from quarkparsec.runners.evm.interpreter import run, run_call
from quarkparsec.runners.evm.precompiles.table import precompiles_with
from quarkparsec.runners.evm.rules import Rules

RULES: Final[dict[Fork, Rules]] = {
    fork: Rules(
        instructions_with(features),
        precompiles_with(features),
        run,
        run_call,
        run_creation,
        run_reserved,
        features.has_delegations,
    )
    for fork, features in FEATURES.items()
}


def use_interpreter(
    run_frame: Callable[[Frame], None], run_batch: Callable[..., Any] | None = None
) -> None:
    """Make this process execute all frames with `run_frame`, and batches with `run_batch`. The default is the
    plain interpreter.
    """
    for fork, rules in RULES.items():
        RULES[fork] = rules._replace(run=run_frame, run_batch=run_batch)


def rules_in(block: BlockContext) -> Rules:
    """Return the EVM's rules for `block`: those of its fork, with precompiled contracts at other addresses if a
    call's overrides have moved them."""
    rules: Rules = (block.evm or RULES)[block.fork]
    if block.precompiles is None:
        return rules
    places = block.precompiles.items()
    return rules._replace(precompiles={now: rules.precompiles[usual] for now, usual in places})
