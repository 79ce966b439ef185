"""The launcher prints a line for each block with transactions, but never floods the console."""

import re
from collections.abc import Iterable

import pytest
from rich.console import Console

from cluster.local.console import block_lines
from cluster.local.console.block_lines import BLOCK_LINES_MAX, BlockLines, follow_blocks
from quarkparsec.jsonrpc.answers.admin import BlockSize
from tests.cluster.steady_loop import run_steadily


def blocks(numbers: Iterable[int], transactions: int = 2) -> list[BlockSize]:
    return [
        BlockSize(number, 0x6955B900, transactions, 21_000 * transactions) for number in numbers
    ]


def test_each_block_with_transactions_gets_a_line() -> None:
    lines = BlockLines(0)
    first, second = lines.take(blocks([7], 1) + blocks([8], 0) + blocks([9], 2_000), 1)
    assert re.fullmatch(r"\d\d:\d\d:\d\d  block 7: 1 transaction, 21,000 gas", first)
    assert second.endswith("  block 9: 2,000 transactions, 42,000,000 gas")
    assert lines.take(blocks([10], 0), 2) == []


def test_under_load_one_line_a_second_has_the_sum_of_all_blocks() -> None:
    lines, shown = BlockLines(0), []
    for quarter in range(400):
        shown += lines.take(blocks(range(5 * quarter, 5 * quarter + 5)), quarter / 4)
    assert len(shown) <= 100 + BLOCK_LINES_MAX
    counted = [
        int(re.findall(r": ([\d,]+) transaction", line)[0].replace(",", "")) for line in shown
    ]
    last = int(re.findall(r"(\d+): ", shown[-1])[0])
    assert sum(counted) == 2 * (last + 1), "no transaction is missing, and none is counted twice"


def test_lines_go_on_after_a_development_chain_has_gone_back(monkeypatch) -> None:
    monkeypatch.setattr(block_lines, "BLOCK_POLL_MS", 0)
    console, heads = Console(record=True), iter([9, 9, 3, 3, 4])

    async def read_blocks(after: int) -> list[BlockSize]:
        if (head := next(heads, None)) is None:
            raise EOFError
        return blocks(range(after + 1, head + 1))

    with pytest.raises(EOFError):
        run_steadily(follow_blocks(console, 8, read_blocks))
    assert re.findall(r"block (\d+)", console.export_text()) == ["9", "4"]
