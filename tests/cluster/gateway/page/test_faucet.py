"""The faucet: its rate limiter, and how long it waits for a gift."""

import pytest

from cluster.gateway.page.faucet import CLIENT_GIFTS_MAX, PERIOD_MS, PayoutLimiter, faucet_method
from quarkparsec.jsonrpc.limits import SYNC_WAIT_MS_MAX
from quarkparsec.jsonrpc.rpc_error import LIMIT_EXCEEDED, TIMED_OUT, RpcError
from tests.jsonrpc.cluster import Did, Door, MemoryCluster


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


def test_the_faucet_waits_for_a_slow_block_as_long_as_any_request_may():
    cluster = MemoryCluster()
    cluster.on_wait = lambda: cluster.seal({0: [Did(*cluster.submitted[-1])]})
    faucet = faucet_method(cluster, bytes([1]) * 32)
    receipt = Door(cluster, methods={faucet.name: faucet}).request(faucet.name, "0x" + "ab" * 20)
    assert receipt["to"] == "0x" + "ab" * 20
    assert [limit_ms for _, _, limit_ms in cluster.waits] == [SYNC_WAIT_MS_MAX]


def test_a_gift_that_is_still_in_the_pool_counts():
    cluster = MemoryCluster()
    faucet = faucet_method(cluster, bytes([1]) * 32)
    door = Door(cluster, methods={faucet.name: faucet})
    codes = [door.refusal(faucet.name, "0x" + "ab" * 20)["code"] for _ in range(2)]
    assert codes == [TIMED_OUT, LIMIT_EXCEEDED]
