"""The filter object of eth_getLogs: a block hash or a range of blocks, and the logs to look for."""

from enum import Enum
from typing import Final, NamedTuple

from quarkparsec.chain.log import TOPICS_MAX, LogFilter, TopicAlternatives
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import FieldNames
from quarkparsec.jsonrpc.arguments.block import Height, Tag, parse_height
from quarkparsec.jsonrpc.arguments.scalars import parse_hash, parse_recipient
from quarkparsec.jsonrpc.limits import LOG_FILTER_ITEMS_MAX
from quarkparsec.jsonrpc.rpc_error import invalid_params
from quarkparsec.types import Hash32, Recipient

_FIELDS: Final = FieldNames("blockHash fromBlock toBlock address topics")


class _Unbounded(Enum):
    """The tags that a stored query can have."""

    LATEST = "latest"
    PENDING = "pending"


_Bound = int | _Unbounded


class LogQuery(NamedTuple):
    """A search for logs."""

    block_hash: Hash32 | None
    """The only block that is searched, if one is given."""
    first: Height
    last: Height
    wanted: LogFilter

    def followed(self, finalized: int | None) -> FollowedQuery:
        """Convert this query for a filter or a subscription. Raises RpcError if no log can ever match.

        `finalized` is the last certified block, on a chain with members. There, as in geth, the range can't end at
        "finalized", because logs are reported as soon as their block is committed.
        """
        if finalized is not None and self.last is Tag.FINALIZED:
            raise invalid_params(
                "invalid block range params: new logs are reported before their block is finalized; "
                "ask eth_getLogs for finalized ones"
            )
        is_certified = finalized is not None and self.first is Tag.FINALIZED
        first = finalized if is_certified else self.first
        if isinstance(first, int) and isinstance(self.last, int) and first > self.last:
            raise invalid_params("invalid block range params")
        return FollowedQuery(self.block_hash, _bound(first), _bound(self.last), self.wanted)


class FollowedQuery(NamedTuple):
    """A log query that is applied to new blocks. Its encoding is stored, and shared with gateways of other
    releases.
    """

    block_hash: Hash32 | None
    first: _Bound
    last: _Bound
    wanted: LogFilter

    def within(self, first: int, last: int) -> range:
        """Return the blocks among `first` … `last` that this query covers. A tag is no bound."""
        begin = max(first, self.first) if isinstance(self.first, int) else first
        return range(begin, 1 + (min(last, self.last) if isinstance(self.last, int) else last))

    def for_search(self) -> LogQuery:
        """Convert this query back for eth_getLogs."""
        first, last = (
            bound if isinstance(bound, int) else Tag(bound.value)
            for bound in (self.first, self.last)
        )
        return LogQuery(self.block_hash, first, last, self.wanted)


def parse_log_query(value: object) -> LogQuery:
    """Read a filter object. Raises InvalidInput."""
    fields = _FIELDS.of(value)
    block_hash = fields.get("blockHash")
    first, last = fields.get("fromBlock"), fields.get("toBlock")
    if block_hash is not None and (first is not None or last is not None):
        raise InvalidInput(
            "cannot specify both BlockHash and FromBlock/ToBlock, choose one or the other"
        )
    return LogQuery(
        None if block_hash is None else parse_hash(block_hash),
        Tag.LATEST if first is None else parse_height(first),
        Tag.LATEST if last is None else parse_height(last),
        LogFilter(_parse_recipients(fields.get("address")), _parse_topics(fields.get("topics"))),
    )


def _bound(height: Height | None) -> _Bound:
    return height if isinstance(height, int) else _Unbounded.LATEST


def _parse_recipients(value: object) -> frozenset[Recipient]:
    if value is None:
        return frozenset()
    if type(value) is not list:
        return frozenset((parse_recipient(value),))
    if len(value) > LOG_FILTER_ITEMS_MAX:
        raise InvalidInput("exceed max addresses")
    return frozenset([parse_recipient(item) for item in value])


def _parse_topics(value: object) -> tuple[TopicAlternatives, ...]:
    if value is None:
        return ()
    if type(value) is not list:
        raise InvalidInput("expected a list of topics")
    if len(value) > TOPICS_MAX:
        raise InvalidInput("exceed max topics")
    return tuple([_parse_alternatives(position) for position in value])


def _parse_alternatives(value: object) -> TopicAlternatives:
    """Read one topic or a list of alternatives. Null, an empty list and a list with null match any topic."""
    if type(value) is not list:
        return None if value is None else frozenset((parse_hash(value),))
    if len(value) > LOG_FILTER_ITEMS_MAX:
        raise InvalidInput("exceed max topics")
    if not value or None in value:
        return None
    return frozenset([parse_hash(topic) for topic in value])
