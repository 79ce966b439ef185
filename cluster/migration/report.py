"""What the operator is told about a migration."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from cluster.migration.building import Migrated
from quarkparsec.migration.transition import JoinedContract


def summary(result: Migrated, original: Path, report: Path) -> str:
    """The lines for the operator."""
    return "\n".join(
        [
            *_overview(result),
            *map(_headline, result.joined),
            f"The details are in {report}.",
            f"The old data is in {original}; delete it once you no longer want to go back.",
        ]
    )


def details(result: Migrated) -> str:
    """Every balance and every slot that was joined."""
    lines = list(_overview(result))
    for contract in result.joined:
        lines += ["", _headline(contract)]
        lines += [f"  key {key:#010x} owned {wei} wei" for key, wei in contract.balances.items()]
        for slot, words, word, rule in contract.slots:
            lines.append(f"  slot 0x{slot.hex()} is {word:#x} ({rule})")
            lines += [f"    key {key:#010x} had {each:#x}" for key, each in words.items()]
    return "\n".join([*lines, ""])


def _overview(result: Migrated) -> Iterator[str]:
    chain = result.chain
    yield (
        f"Migrated and verified. Blocks 0 to {chain.first_block - 1} are as they were; "
        f"today's rules begin with block {chain.first_block}."
    )
    yield "Contracts can now call those with other shard keys."
    if chain.gas_limit != result.old_gas_limit:
        yield (
            f"The gas limit of a shard's block is now {chain.gas_limit:,}, "
            f"the highest possible; it was {result.old_gas_limit:,}."
        )


def _headline(contract: JoinedContract) -> str:
    return (
        f"Joined the states of 0x{contract.recipient.hex()}: keys {len(contract.balances):,}, "
        f"wei {sum(contract.balances.values()):,}, slots used under several keys {len(contract.slots):,}."
    )
