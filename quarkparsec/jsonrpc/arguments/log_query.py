"""The filter object of eth_getLogs: a block hash or a range of blocks, and the logs to look for."""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.chain.log import TOPICS_MAX, LogFilter, TopicAlternatives
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.block import Height, Tag, parse_height
from quarkparsec.jsonrpc.arguments.members import Members
from quarkparsec.jsonrpc.arguments.scalars import parse_hash, parse_recipient
from quarkparsec.jsonrpc.limits import LOG_FILTER_ITEMS_MAX
from quarkparsec.jsonrpc.rpc_error import invalid_params
from quarkparsec.types import Hash32, Recipient

_MEMBERS: Final = Members("blockHash fromBlock toBlock address topics")


class LogQuery(NamedTuple):
    """A search for logs."""

    block_hash: Hash32 | None
    """The only block that is searched, if one is given."""
    first: Height
    last: Height
    wanted: LogFilter

    def within(self, first: int, last: int) -> range:
        """The blocks among first … last that a filter follows. A tag sets it no limit."""
        begin = max(first, self.first) if isinstance(self.first, int) else first
        return range(begin, 1 + (min(last, self.last) if isinstance(self.last, int) else last))

    def check_order(self) -> None:
        """Raise RpcError if the last block is before the first, so that no log can ever match."""
        if isinstance(self.first, int) and isinstance(self.last, int) and self.first > self.last:
            raise invalid_params("invalid block range params")


def parse_log_query(value: object) -> LogQuery:
    """Read a filter object. Raises InvalidInput."""
    members = _MEMBERS.of(value)
    block_hash = members.get("blockHash")
    first, last = members.get("fromBlock"), members.get("toBlock")
    if block_hash is not None and (first is not None or last is not None):
        raise InvalidInput(
            "cannot specify both BlockHash and FromBlock/ToBlock, choose one or the other"
        )
    return LogQuery(
        None if block_hash is None else parse_hash(block_hash),
        Tag.LATEST if first is None else parse_height(first),
        Tag.LATEST if last is None else parse_height(last),
        LogFilter(_parse_recipients(members.get("address")), _parse_topics(members.get("topics"))),
    )


def _parse_recipients(value: object) -> frozenset[Recipient]:
    if value is None:
        return frozenset()
    if type(value) is not list:
        return frozenset((parse_recipient(value),))
    if len(value) > LOG_FILTER_ITEMS_MAX:
        raise InvalidInput("exceed max addresses")
    return frozenset([parse_recipient(member) for member in value])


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
