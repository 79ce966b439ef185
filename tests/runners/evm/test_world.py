"""A frame that fails takes back what the frames within it have done."""

import pytest

from tests.runners.assembler import assemble
from tests.runners.evm.engines import in_both
from tests.runners.scene import Scene, recipient

OUTER, INNER = recipient(1), recipient(2)


def burning(wei):
    """Create a contract that destroys itself with this balance."""
    return f"0x{assemble('ADDRESS SELFDESTRUCT').hex()} 0 MSTORE 2 30 {wei} CREATE"


@in_both
@pytest.mark.parametrize(
    ("inner_end", "outer_end", "burned"),
    [
        ("STOP", "STOP", 3 + 7),
        ("0 0 REVERT", "STOP", 3),
        ("INVALID", "STOP", 3),
        ("STOP", "0 0 REVERT", 0),
        ("STOP", "INVALID", 0),
    ],
)
def test_only_frames_that_succeed_burn_ether(engine, inner_end, outer_end, burned):
    stage, call = Scene(), f"0 0 0 0 0 0x{INNER.hex()} 200000 CALL"
    stage.contract(OUTER, assemble(f"{burning(3)} {call} {outer_end}"), balance=3)
    stage.contract(INNER, assemble(f"{burning(7)} {inner_end}"), balance=7)
    with engine():
        stage.execute(OUTER)
    assert stage.entry(OUTER).balance + stage.entry(INNER).balance == 3 + 7 - burned
    assert stage.journal.burned == burned
