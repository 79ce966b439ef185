"""Messages between shards arrive as they were sent."""

from typing import Any, get_args

import msgspec
import pytest

from quarkparsec.chain.decoded_fields import fields_of
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Epoch, LockType, Recipient, ShardId, ShardKey, Slot
from quarkparsec.wire import lanes, sums
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.envelope import Envelope, decode_envelope, encode_envelope
from quarkparsec.wire.epoch import Round
from tests.shard.four_shards import PEOPLE, sign

ROUND = Round(Epoch(7), 2, 1)
WHO = Recipient(b"\xaa" * 20)
MOST = to_amount(2**256 - 1)
SLOT = Slot(bytes(32))
NEEDS = (Need(WHO, ShardKey(2**32 - 1)), Need(WHO + SLOT, ShardKey(0), LockType.WRITE))
COPIES = (
    EntryCopy(WHO, b"account", False, ((SLOT, b"\x07"),), b"code"),
    EntryCopy(WHO, b"", True),
)

ITEMS = (
    lanes.Submit(1, (lanes.Submitted(b"raw", WHO, 9, ShardKey(5), NEEDS, 7, True, False),)),
    lanes.SubmitResponse(
        1,
        9,
        tuple(
            [lanes.NotExecuted(0, each, 7, NEEDS, "why", ShardKey(5)) for each in lanes.Obstacle]
        ),
    ),
    lanes.TryLock(1, 2, NEEDS),
    lanes.Locked(1, 2, COPIES),
    lanes.Wounded(1, 2, 0, WHO),
    lanes.Prepare(1, 2),
    lanes.Prepared(1, 2, 3),
    lanes.Fetch(1, 2, 3, NEEDS),
    lanes.Fetched(1, 2, 3, COPIES),
    lanes.CommitTicket(1, 2, 3, COPIES, (lanes.CallWrites(4, 5, COPIES),)),
    lanes.TicketCommitted(1, 2),
    lanes.Rollback(1, 2),
    lanes.RolledBack(1, 2),
    lanes.Credits(1, (lanes.SentCredit(WHO, ShardKey(5), MOST),)),
    lanes.CreditsResponse(1, (lanes.RefusedCredit(0, ShardKey(5)),)),
    sums.Deal([sums.Dealt(b"raw", WHO, fields_of(sign(PEOPLE[0][0], 0, WHO)), 9, 1, -1)]),
    sums.Outcomes([(each, 9) for each in sums.Fate]),
    sums.Promise(
        1, sums.Standing(1, 2, True, False, (3,)), {WHO: MOST}, [WHO + SLOT], [WHO], [WHO]
    ),
    sums.Words(1, {WHO + SLOT: MOST}, {WHO: (bytes(32), 5, 1)}, [b"code"], [WHO]),
    sums.Copies(1, [*COPIES]),
)


def sent(*items: Any, **changes: Any) -> Envelope:
    message = lanes.LaneMessages.of(ShardId(1), ShardId(2), ROUND, 2, items)
    return Envelope(0, msgspec.structs.replace(message, **changes))


@pytest.mark.parametrize("item", ITEMS, ids=lambda item: type(item).__name__)
def test_an_item_arrives_as_it_was_sent(item: lanes.LaneItem) -> None:
    assert decode_envelope(encode_envelope(sent(item))) == sent(item)


def test_items_of_all_kinds_fit_in_one_message_in_order() -> None:
    assert {type(item) for item in ITEMS} == set(get_args(lanes.LaneItem))
    assert decode_envelope(encode_envelope(sent(*ITEMS))) == sent(*ITEMS)


@pytest.mark.parametrize(
    "item",
    [
        lanes.Prepare(-1, 1),
        lanes.Prepare(1, -1),
        lanes.Prepared(1, 2, 2**64),
        lanes.Wounded(1, 2, 0, WHO[1:]),
        lanes.Wounded(1, 2, 0, WHO + SLOT + b"\0"),
        lanes.TryLock(1, 2, (Need(WHO, ShardKey(2**32)),)),
        lanes.TryLock(1, 2, (Need(WHO, ShardKey(0), 2),)),  # type: ignore[arg-type]
        lanes.Locked(1, 2, (EntryCopy(Recipient(WHO[1:]), b""),)),
        lanes.Locked(1, 2, (EntryCopy(WHO, b"", False, ((Slot(SLOT[1:]), b""),)),)),
        lanes.Locked(1, 2, (EntryCopy(WHO, b"", False, ((SLOT, bytes(33)),)),)),
        lanes.SentCredit(WHO, ShardKey(5), MOST),
    ],
    ids=[
        "a ticket",
        "an attempt",
        "a position",
        "a short key",
        "a long key",
        "a shard key",
        "a lock",
        "a recipient",
        "a slot",
        "a word",
        "no item",
    ],
)
def test_an_item_that_no_shard_sends_is_invalid_input(item: Any) -> None:
    with pytest.raises(InvalidInput):
        decode_envelope(_encode(sent(item)))


def _encode(envelope: Envelope) -> bytes:
    try:
        return encode_envelope(envelope)
    except OverflowError:  # more than 64 bits can't even be encoded
        raise InvalidInput("too long") from None
