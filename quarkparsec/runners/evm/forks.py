"""The rules of each fork. A new fork is added here, with its tables in instructions/ and precompiles/."""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.fork import Fork
from quarkparsec.runners.block_context import BlockContext
from quarkparsec.runners.evm.frame_host import run_reserved
from quarkparsec.runners.evm.instructions import table
from quarkparsec.runners.evm.instructions.creations import run_creation
from quarkparsec.runners.evm.interpreter import run_call
from quarkparsec.runners.evm.jit.program import Programs
from quarkparsec.runners.evm.precompiles import table as precompiles
from quarkparsec.runners.evm.rules import Rules

RULES: Final[dict[Fork, Rules]] = {
    "cancun": Rules(
        table.CANCUN,
        Programs(table.CANCUN),
        precompiles.CANCUN,
        run_call,
        run_creation,
        run_reserved,
        delegates=False,
    ),
    "prague": Rules(
        table.PRAGUE,
        Programs(table.PRAGUE),
        precompiles.PRAGUE,
        run_call,
        run_creation,
        run_reserved,
        delegates=True,
    ),
    "osaka": Rules(
        table.OSAKA,
        Programs(table.OSAKA),
        precompiles.OSAKA,
        run_call,
        run_creation,
        run_reserved,
        delegates=True,
    ),
}


def rules_in(block: BlockContext) -> Rules:
    """The rules in a block, in which a call may have moved precompiled contracts."""
    rules = RULES[block.fork]
    if block.precompiles is None:
        return rules
    places = block.precompiles.items()
    return rules._replace(precompiles={now: rules.precompiles[usual] for now, usual in places})
