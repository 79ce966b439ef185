"""A transaction's position in the serial order, from the blocks of its epoch."""

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.legs import ExecutionLeg, Legs, TicketLeg, WriteSet
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.serial_order import SerialPosition
from quarkparsec.jsonrpc.views.status import pending_view, ticket_view
from quarkparsec.shard.queries.blocks import BlockId, MinedTransaction
from quarkparsec.types import Epoch, Fingerprint, Gas, Recipient, ShardId, ShardKey, Wei
from quarkparsec.wire.borrowing import EntryCopy
from tests.chain.blocks import header

SENDER = Recipient(b"\x01" * 20)
CONTRACT = Recipient(b"\x02" * 20)
OF_SENDER, OF_CONTRACT = EntryCopy(SENDER, b""), EntryCopy(CONTRACT, b"")


def block(count: int, *legs: TicketLeg, transfers: int = 0) -> ShardBlock:
    entries = tuple(BodyEntry(bytes([index]), SENDER, ShardKey(0)) for index in range(count))
    return ShardBlock(header(number=Epoch(9)), entries, Legs(legs, transfers), Wei(0))


def mined(shard_id: int) -> MinedTransaction:
    receipt = Receipt(2, 1, Gas(21_000), b"", (), Gas(21_000), Wei(1), None)
    return MinedTransaction(
        BlockId(ShardId(shard_id), Epoch(9)), 0, 0, BodyEntry(b"", SENDER, ShardKey(0)), receipt
    )


def test_a_ticket_shows_its_legs_in_every_shard() -> None:
    blocks = {
        ShardId(0): block(0, WriteSet(4, 77, (OF_SENDER,))),
        ShardId(1): block(1, ExecutionLeg(4, 77, (OF_SENDER, OF_CONTRACT))),
        ShardId(3): block(0, WriteSet(5, 78, (OF_CONTRACT,))),
    }
    view = ticket_view(mined(1), blocks[ShardId(1)].serial_order.position(0), blocks)
    assert view["fingerprint"] == {"epoch": "0x9", "lane": "0x2", "n": "0x4"}
    assert view["ticket"] == "0x4d"
    assert view["shardId"] == "0x1"
    sender, contract = "0x" + SENDER.hex(), "0x" + CONTRACT.hex()
    assert view["legs"] == [
        {"shardId": "0x0", "kind": "writeSet", "changed": [sender]},
        {"shardId": "0x1", "kind": "call", "borrowed": [sender, contract]},
    ]


def test_what_needed_no_ticket_has_none() -> None:
    view = ticket_view(mined(0), SerialPosition(Fingerprint(Epoch(9), 3, 2), None), {})
    assert (view["fingerprint"]["lane"], view["ticket"], view["legs"]) == ("0x3", None, [])


def test_what_waits_has_the_same_fields() -> None:
    assert (
        pending_view().keys()
        == ticket_view(mined(0), SerialPosition(Fingerprint(Epoch(9), 1, 0), None), {}).keys()
    )
    assert pending_view()["status"] == "pending"
