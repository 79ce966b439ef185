"""Frames arrive complete and in order. Long or forged frames are refused."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.wire.frames import (
    FrameAuthenticator,
    FrameBuffer,
    FrameForged,
    FrameTooLarge,
    frame,
)

KEY = b"k" * 32


@given(bodies=st.lists(st.binary(max_size=50), max_size=8), cut=st.integers(1, 7))
def test_frames_are_unchanged_however_the_stream_is_split(bodies: list[bytes], cut: int) -> None:
    stream = b"".join(map(frame, bodies))
    buffer = FrameBuffer(64)
    received = []
    for start in range(0, len(stream), cut):
        buffer.feed(stream[start : start + cut])
        while (body := buffer.next_frame()) is not None:
            received.append(body)
    assert received == bodies


def test_a_too_long_frame_is_refused_before_its_bytes_arrive() -> None:
    buffer = FrameBuffer(10)
    buffer.feed((11).to_bytes(4, "big"))
    with pytest.raises(FrameTooLarge):
        buffer.next_frame()


def test_a_sealed_payload_opens_with_the_same_key_at_the_same_position() -> None:
    sender, receiver = FrameAuthenticator(KEY), FrameAuthenticator(KEY)
    for payload in (b"", b"one", b"two" * 1000):
        assert receiver.open(sender.seal(payload)[4:]) == payload


@given(position=st.integers(0, 18), bit=st.integers(0, 7))
def test_a_changed_bit_is_found(position: int, bit: int) -> None:
    body = bytearray(FrameAuthenticator(KEY).seal(b"pay")[4:])
    body[position] ^= 1 << bit
    with pytest.raises(FrameForged):
        FrameAuthenticator(KEY).open(bytes(body))


def test_a_repeated_frame_is_found() -> None:
    receiver = FrameAuthenticator(KEY)
    body = FrameAuthenticator(KEY).seal(b"pay")[4:]
    receiver.open(body)
    with pytest.raises(FrameForged):
        receiver.open(body)


def test_a_missing_frame_is_found() -> None:
    sender = FrameAuthenticator(KEY)
    sender.seal(b"first")
    with pytest.raises(FrameForged):
        FrameAuthenticator(KEY).open(sender.seal(b"second")[4:])


def test_a_frame_of_another_connection_is_found() -> None:
    with pytest.raises(FrameForged):
        FrameAuthenticator(b"j" * 32).open(FrameAuthenticator(KEY).seal(b"pay")[4:])
