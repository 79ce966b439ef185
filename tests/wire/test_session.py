"""The handshake only accepts peers of the same chain that know the secret."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import Hash32
from quarkparsec.versions import Versions
from quarkparsec.wire.frames import frame
from quarkparsec.wire.session import HandshakeRefused, Peer, Phase, Role, Session

SECRET = b"s" * 32
GENESIS = Hash32(b"g" * 32)
MASTER = Peer(Role.MASTER, "master")
SLAVE = Peer(Role.SLAVE, "slave-0")


def initiator(
    secret: bytes = SECRET, genesis: Hash32 = GENESIS, nonce: bytes = b"i" * 32
) -> Session:
    return Session(SLAVE, secret=secret, genesis_hash=genesis, nonce=nonce, initiator=True)


def responder(nonce: bytes = b"r" * 32) -> Session:
    return Session(MASTER, secret=SECRET, genesis_hash=GENESIS, nonce=nonce, initiator=False)


def shake_hands(left: Session, right: Session) -> None:
    for _ in range(2):
        to_right, to_left = left.bytes_to_send(), right.bytes_to_send()
        right.receive(to_right)
        left.receive(to_left)


def opened() -> tuple[Session, Session]:
    left, right = initiator(), responder()
    shake_hands(left, right)
    return left, right


def test_both_ends_learn_the_others_identity() -> None:
    left, right = opened()
    assert (left.phase, right.phase) == (Phase.OPEN, Phase.OPEN)
    assert (left.peer, right.peer) == (MASTER, SLAVE)


def test_an_open_session_carries_payloads_both_ways() -> None:
    left, right = opened()
    assert right.receive(left.send(b"a") + left.send(b"b")) == [b"a", b"b"]
    assert left.receive(right.send(b"c")) == [b"c"]


def test_a_payload_that_arrives_together_with_the_proof_is_read() -> None:
    left, right = initiator(), responder()
    right.receive(left.bytes_to_send())
    left.receive(right.bytes_to_send())  # the responder's hello and proof, together
    assert left.phase is Phase.OPEN
    assert right.receive(left.bytes_to_send() + left.send(b"early")) == [b"early"]


def test_a_peer_with_another_secret_is_refused() -> None:
    left, right = initiator(secret=b"x" * 32), responder()
    with pytest.raises(HandshakeRefused, match="secret"):
        shake_hands(left, right)
    assert right.phase is Phase.CLOSED


def test_a_peer_of_another_chain_is_refused() -> None:
    with pytest.raises(HandshakeRefused, match="genesis"):
        shake_hands(initiator(genesis=Hash32(b"h" * 32)), responder())


def hello_of(release: bytes, protocol: int, protocol_min: int, data_format: int) -> bytes:
    """A hello in the layout that every release keeps."""
    start = b"QPRS" + bytes((0, protocol)) + GENESIS + b"n" * 32
    numbers = bytes((2, 0, protocol_min, 0, data_format))
    return frame(start + numbers + release.ljust(32, b"\0") + b"slave-0")


@pytest.mark.parametrize(
    ("hello", "words"),
    [
        (hello_of(b"1.9", 19, 18, 7), ""),
        (hello_of(b"2.1", 21, 20, 7), ""),
        (hello_of(b"1.8", 18, 17, 7), "1.8 with protocol version 18.*2.0 .* 20.*upgrade the peer"),
        (hello_of(b"2.2", 22, 21, 7), "2.2 with protocol version 22.*2.0 .* 20.*upgrade this"),
        (hello_of(b"2.1", 20, 19, 8), "2.1 with data format 8.*2.0 with data format 7"),
        (frame(b"QPRS\0\5" + bytes(65)), "0.1.0 with protocol version 5.*2.0"),
        (hello_of(b"1\nERROR", 18, 17, 7), "malformed"),
    ],
    ids=["the last", "the next", "too old", "too new", "other data", "the first", "a forged line"],
)
def test_only_neighbouring_releases_are_accepted(hello: bytes, words: str) -> None:
    ours = Versions("2.0", 20, 19, 7)
    session = Session(
        MASTER,
        secret=SECRET,
        genesis_hash=GENESIS,
        nonce=b"r" * 32,
        initiator=False,
        versions=ours,
    )
    if words:
        with pytest.raises(HandshakeRefused, match=words):
            session.receive(hello)
    else:
        session.receive(hello)
        assert (session.phase, session.peer) == (Phase.PROOF, SLAVE)


def test_a_proof_that_is_sent_back_to_its_author_is_refused() -> None:
    victim = responder()
    mirror = victim.bytes_to_send()
    victim.receive(mirror)
    with pytest.raises(HandshakeRefused):
        victim.receive(victim.bytes_to_send())


def test_a_replayed_handshake_is_refused() -> None:
    left, right = initiator(), responder()
    recorded = left.bytes_to_send()
    right.receive(recorded)
    left.receive(right.bytes_to_send())
    recorded += left.bytes_to_send()
    with pytest.raises(HandshakeRefused):
        responder(nonce=b"q" * 32).receive(recorded)


def test_a_large_first_frame_is_refused() -> None:
    with pytest.raises(InvalidInput):
        responder().receive((257).to_bytes(4, "big"))


@given(garbage=st.binary(max_size=400), framed=st.booleans())
def test_garbage_never_opens_a_session_and_raises_nothing_else(
    garbage: bytes, framed: bool
) -> None:
    session = responder()
    try:
        session.receive(frame(garbage) if framed else garbage)
    except InvalidInput, Rejected:
        assert session.phase is Phase.CLOSED
    assert session.phase is not Phase.OPEN
