"""Frames that another implementation of WebSockets reads back."""

import orjson
import pytest
from websockets.frames import Frame, Opcode
from websockets.protocol import OPEN, Protocol, Side

from quarkparsec.jsonrpc.limits import FRAGMENT_BYTES
from quarkparsec.jsonrpc.pubsub.reports import message, notifications

ID = "0x" + "ab" * 16


def read(encoded: bytes) -> list[Frame]:
    """The frames, as a client reads them."""
    client = Protocol(Side.CLIENT, state=OPEN, max_size=None)
    client.receive_data(encoded)
    frames = client.events_received()
    assert all(isinstance(frame, Frame) for frame in frames)
    return [frame for frame in frames if isinstance(frame, Frame)]


@pytest.mark.parametrize(
    "results",
    [
        [b"false"],
        [b'"0x1"', b'"0x2"', b'"0x3"'],
        [b'"short"', b'"%b"' % (b"x" * 200), b'"%b"' % (b"x" * 70_000), b'"short"', b'"short"'],
    ],
)
def test_each_result_is_a_notification_of_its_own(results: list[bytes]) -> None:
    frames = read(notifications("qp", ID, results))
    assert all(frame.opcode is Opcode.TEXT and frame.fin for frame in frames)
    assert [orjson.loads(frame.data) for frame in frames] == [
        {
            "jsonrpc": "2.0",
            "method": "qp_subscription",
            "params": {"subscription": ID, "result": orjson.loads(result)},
        }
        for result in results
    ]


@pytest.mark.parametrize("size", [1, 125, 126, 65_535, 65_536, FRAGMENT_BYTES])
def test_a_message_is_one_frame(size: int) -> None:
    (frame,) = read(b"".join(message(b"x" * size)))
    assert (frame.opcode, frame.fin, bytes(frame.data)) == (Opcode.TEXT, True, b"x" * size)


def test_a_long_message_has_several_frames() -> None:
    text = bytes(range(256)) * (2 * FRAGMENT_BYTES // 256) + b"end"
    frames = read(b"".join(message(text)))
    assert [frame.opcode for frame in frames] == [Opcode.TEXT, Opcode.CONT, Opcode.CONT]
    assert [frame.fin for frame in frames] == [False, False, True]
    assert b"".join(frame.data for frame in frames) == text
