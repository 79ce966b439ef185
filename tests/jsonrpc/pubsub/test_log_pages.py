"""Pages have the logs that eth_getLogs finds."""

from typing import Any

import orjson

from quarkparsec.chain.log import LogFilter
from quarkparsec.jsonrpc.pubsub.log_pages import find_pages
from tests.jsonrpc.accounts import TOKEN, TOKENS, TRANSFER, sign_call, text, words
from tests.jsonrpc.history import NEXT_PAYMENT

OTHER = TOKENS[2]
EVERYTHING = LogFilter(frozenset(), ())
OF_TOKEN = LogFilter(frozenset({TOKEN, OTHER}), (frozenset({TRANSFER}),))
OF_OTHER = LogFilter(frozenset({OTHER}), ())


def test_the_logs_of_a_block_are_those_that_a_search_finds(door, chain) -> None:
    calls = (TOKENS[1], words(6)), (OTHER, words(7, 8)), (TOKEN, words(9))
    chain.mine(NEXT_PAYMENT, *(sign_call(nonce, *call) for nonce, call in enumerate(calls, 7)))
    filters = [EVERYTHING, OF_TOKEN, OF_OTHER]
    for block in chain.run(chain.node.root_blocks(range(4))):
        found = chain.run(find_pages(chain.node, block, filters))
        for wanted in filters:
            query: dict[str, Any] = {"fromBlock": hex(block.number), "toBlock": hex(block.number)}
            if wanted is not EVERYTHING:
                query["address"] = list(map(text, wanted.recipients))
            expected = door.request("eth_getLogs", query)
            pages, count = found.get(wanted, ((), 0))
            assert count == len(expected)
            assert [
                orjson.loads(log) for page in pages for log in page.reports(wanted)
            ] == expected
    assert [found[wanted][1] for wanted in filters] == [4, 3, 2]


def test_nobody_is_asked_for_a_block_without_logs(chain) -> None:
    block = chain.mine(NEXT_PAYMENT)
    chain.node.request_all = None
    assert chain.run(find_pages(chain.node, block, [EVERYTHING])) == {}
