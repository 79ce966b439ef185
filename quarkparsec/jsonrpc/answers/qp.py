"""The answers about the load, the index, shard keys, and the progress of a transaction."""

from typing import Annotated, Final, Literal

from quarkparsec.jsonrpc.answers.answer import (
    Answer,
    HexAddress,
    HexHash,
    HexRecipient,
    published_as,
)
from quarkparsec.jsonrpc.schemas.notation import component, word
from quarkparsec.types import Stage

STAGE: Final = word(*[stage.name.lower() for stage in Stage])
FINGERPRINT: Final = component("Fingerprint")


class SlotLoad(Answer):
    """The shared slot whose calls took the most time. Without a key, it is an account."""

    address: HexRecipient
    key: HexHash | None
    holder: HexRecipient | None
    percent: int
    name: str


class ContractLoad(Answer):
    """The calls that have entered one address; without an address, all that have no row of their own."""

    address: HexRecipient | None
    calls: int
    microseconds: int
    percent: int
    shards: list[int]
    slot: SlotLoad | None


class Load(Answer):
    """The load of the last minute. Percentages are shares of the time of all calls."""

    limit: str
    advice: str
    calls: int
    payments: int
    busy_seconds: int
    contracts: list[ContractLoad]


class IndexStatus(Answer):
    """The progress of the history index."""

    enabled: bool
    complete: bool
    percent: int
    untraced_blocks: int


class KeyPlace(Answer):
    """A shard key and its current shard."""

    shard_key: int
    shard_id: int


class AddressPlace(KeyPlace):
    """A 24-byte address, its shard key and its current shard."""

    address: HexAddress


class SerialPlace(Answer):
    """A fingerprint: a transaction's place in the serial order."""

    epoch: int
    lane: int
    n: int


class TransactionProgress(Answer):
    """How far a transaction has come. It has a block and an index once it is committed."""

    stage: Annotated[str, published_as(STAGE)]
    shard_id: int
    epoch: int
    pool: Literal["pending", "queued"] | None
    reason: str | None
    fingerprint: Annotated[SerialPlace, published_as(FINGERPRINT)] | None
    block_hash: HexHash | None
    transaction_index: int | None
