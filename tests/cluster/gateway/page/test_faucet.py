"""The faucet: its rate limiter, and how long it waits for a gift."""

from contextlib import closing
from unittest.mock import AsyncMock

import pytest

from cluster.gateway.page.faucet import CLIENT_GIFTS_MAX, PERIOD_MS, PayoutLimiter, faucet_method
from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, TIMED_OUT, RpcError
from tests.jsonrpc.accounts import ALICE, BOB, text
from tests.jsonrpc.chain import Chain


def test_an_address_gets_one_gift_in_a_period():
    limiter = PayoutLimiter()
    limiter.take(0, b"a", "here")
    with pytest.raises(RpcError, match="this address has already"):
        limiter.take(PERIOD_MS - 1, b"a", "elsewhere")
    limiter.take(PERIOD_MS, b"a", "here")


def test_a_client_gets_a_limited_number_and_a_failed_gift_does_not_count():
    limiter = PayoutLimiter()
    for number in range(CLIENT_GIFTS_MAX):
        limiter.take(number, bytes([number]), "here")
    with pytest.raises(RpcError, match="you have asked"):
        limiter.take(99, b"new", "here")
    limiter.undo()
    limiter.take(99, b"new", "here")
    limiter.take(99, b"other", "elsewhere")


def test_a_refused_gift_counts_for_the_client_but_not_for_the_address():
    limiter = PayoutLimiter()
    for _ in range(CLIENT_GIFTS_MAX):
        limiter.take(0, b"a", "here")
        limiter.refused()
    with pytest.raises(RpcError, match="you have asked"):
        limiter.take(1, b"a", "here")
    limiter.take(1, b"a", "elsewhere")
    with pytest.raises(RpcError, match="this address has already"):
        limiter.take(PERIOD_MS, b"a", "here")


@pytest.fixture
def chain():
    alloc = {ALICE.address: {"balance": hex(10**24)}}
    with closing(Chain(alloc=alloc)) as chain:
        yield chain


def test_the_faucet_waits_for_a_slow_block_as_long_as_any_request_may(chain):
    faucet, waits = faucet_method(chain.node, bytes(ALICE.key)), chain.mine_for_waiters()
    receipt = chain.door(methods={faucet.name: faucet}).request(faucet.name, text(BOB))
    assert (receipt["to"], receipt["status"]) == (text(BOB), "0x1")
    assert [wait.args[-1] for wait in waits.call_args_list] == [SYNC_WAIT_MS_MAX]


def test_a_gift_that_is_still_in_the_pool_counts(chain):
    chain.node.committed = AsyncMock(return_value=None)
    faucet = faucet_method(chain.node, bytes(ALICE.key))
    door = chain.door(methods={faucet.name: faucet})
    codes = [door.refusal(faucet.name, text(BOB))["code"] for _ in range(2)]
    assert codes == [TIMED_OUT, LIMIT_EXCEEDED]
