"""What Python writes into the arena stays within the room that the machine has for it."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from quarkparsec.runners.evm.native import layout as at
from quarkparsec.runners.evm.native.requests import Requests, _HostedFrame

LIMIT = 64


@pytest.fixture(autouse=True)
def small_memory(monkeypatch):
    monkeypatch.setattr(at, "MEMORY_BYTES_MAX", LIMIT)


def test_return_data_may_fill_its_room():
    requests = MagicMock()
    Requests._set_return_data(requests, bytes(LIMIT))
    assert requests._box.returned_bytes == LIMIT
    with pytest.raises(MemoryError):
        Requests._set_return_data(requests, bytes(LIMIT + 1))


@pytest.mark.parametrize(
    ("start", "most"),
    [(0, LIMIT), (at.ARENA_BYTES - 2 * at.FRAME_BYTES - 32, 32)],
    ids=["in the first frame", "at the end of the arena"],
)
def test_a_frames_memory_may_fill_its_room(start, most, monkeypatch):
    registers = SimpleNamespace(gas=10**6, memory_start=start, memory_bytes=0)
    frame = _HostedFrame(MagicMock(), MagicMock(), MagicMock(), registers)
    monkeypatch.setattr(
        "quarkparsec.runners.evm.native.requests.Mailbox",
        lambda _: SimpleNamespace(memory_bytes_max=LIMIT),
    )
    frame.extend_memory(0, most)
    assert registers.memory_bytes == most
    with pytest.raises(MemoryError):
        frame.extend_memory(0, most + 1)
