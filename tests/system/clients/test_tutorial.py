"""The tutorial, and the guides to a permissioned chain and to one with members, work as printed and print what they
show."""

import shutil
from pathlib import Path

import pytest

from cluster import ROOT
from tests.system.clients.reader import follow, is_shown
from tests.system.clients.toolbox import Toolbox, node_needed


@pytest.mark.processes
@node_needed
@pytest.mark.skipif(not shutil.which("jq"), reason="needs jq")
@pytest.mark.parametrize(
    "name", ["getting-started/tutorial", "how-to/permissioned-chain", "how-to/consortium"]
)
def test_a_guide_prints_what_it_shows(name: str, toolbox: Toolbox, tmp_path: Path) -> None:
    page = (ROOT / "docs" / f"{name}.md").read_text()
    assert follow(page, tmp_path, toolbox) == page.count("```text\n") > 0


@pytest.mark.parametrize(
    ("shown", "printed", "expected"),
    [
        ("70\n", "70  \n", True),
        ("…\nblock …\nend\n", "first\nblock 7\nend\n", True),
        ("…\nend\n", "end\n", True),
        ("…\nsum        5\n", "epoch 98  4\nsum       5\n", True),
        ("…\nsum        5\n", "epoch 1000  4\nsum         5\n", True),
        ("sum        5\n", "sum       15\n", False),
        ("1  5\n", "15\n", False),
        ("70\n", "170\n", False),
        ("70\n", "70\nan error\n", False),
        ("a\n…\nb\n", "b\na\n", False),
        ("1.5\n", "105\n", False),
    ],
)
def test_only_an_ellipsis_stands_for_other_output(
    shown: str, printed: str, expected: bool
) -> None:
    assert is_shown(shown, printed) is expected
