"""The values that an operator writes, and the limits that follow from them."""

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.operator_limits import (
    DEFAULT_LIMITS,
    GAS_UNLIMITED,
    TABLE,
    TIME_UNLIMITED_MS,
    Limits,
    Written,
    read_limits,
)
from quarkparsec.primitives.cache import CACHES_BYTES, FULL_CACHE_SHARDS, memory_share


@pytest.mark.parametrize(
    ("name", "written", "limits"),
    [
        ("rpc.gascap", 600_000_000, Limits(call_gas=600_000_000)),
        ("rpc.gascap", "0", Limits(call_gas=GAS_UNLIMITED)),
        ("rpc.gascap", 2**64 - 1, Limits(call_gas=GAS_UNLIMITED)),
        ("rpc.evmtimeout", "1m30s", Limits(call_time_ms=90_000)),
        ("rpc.evmtimeout", "10us", Limits(call_time_ms=1)),
        ("rpc.evmtimeout", 0, Limits(call_time_ms=TIME_UNLIMITED_MS)),
        ("rpc.tracetimeout", "0s", Limits(trace_time_ms=TIME_UNLIMITED_MS)),
        ("rpc.txfeecap", 0.5, Limits(fee_ether=0.5)),
        ("rpc.txfeecap", 1e-9, Limits(fee_ether=1e-9)),
        ("rpc.txfeecap", "0", DEFAULT_LIMITS),
        ("rpc.logsizecap", "20MB", Limits(log_bytes=20_000_000)),
        ("txpool.globalsize", "1GiB", Limits(pool_bytes=2**30)),
        ("txpool.globalslots", 0, DEFAULT_LIMITS),
        ("txpool.lifetime", "3h0m0s", DEFAULT_LIMITS),
    ],
)
def test_values_are_read_as_geth_reads_them(name: str, written: Written, limits: Limits) -> None:
    assert read_limits({name: written}) == limits


@pytest.mark.parametrize(
    ("name", "written", "words"),
    [
        ("rpc.gas_cap", 1, "there is no limit 'rpc.gas_cap'; there are rpc.gascap, "),
        ("rpc.gascap", -1, "rpc.gascap is -1, but expected a whole number"),
        ("rpc.gascap", 20_999, "at least 21000$"),
        ("cache.size", "63MB", "at least 64MB$"),
        ("cache.size", 512, "at least 64MB; a number without a unit means bytes$"),
        ("rpc.evmtimeout", 5, "a time with its unit"),
        ("rpc.txfeecap", "nan", "an amount of ether"),
        ("rpc.tracesizecap", "31MB", "at most 30MB"),
        ("rpc.logsizecap", "5 apples", "expected a size"),
    ],
)
def test_a_wrong_value_is_refused_with_its_reason(name: str, written: Written, words: str) -> None:
    with pytest.raises(InvalidInput, match=words):
        read_limits({name: written})


def test_every_field_has_a_name_and_its_default_reads_back() -> None:
    assert tuple(field for field, _ in TABLE.values()) == Limits.__struct_fields__
    assert read_limits({name: DEFAULT_LIMITS.written(name) for name in TABLE}) == DEFAULT_LIMITS


def test_a_call_that_gets_a_twelfth_of_a_core_can_use_all_its_computing_time() -> None:
    for limits in (DEFAULT_LIMITS, Limits(call_time_ms=30_000)):
        assert limits.call_wait_ms / 12 >= limits.call_time_ms


def test_the_waits_grow_with_the_timeouts_and_never_shrink() -> None:
    assert (
        DEFAULT_LIMITS.extra_wait_ms == Limits(call_time_ms=1, trace_time_ms=1).extra_wait_ms == 0
    )
    assert Limits(call_time_ms=30_000).extra_wait_ms == 336_000
    assert Limits(trace_time_ms=60_000).extra_wait_ms == 264_000


@pytest.mark.parametrize("shards", [1, 4, 5, 64])
@pytest.mark.parametrize("megabytes", [70, 700, 1_400])
def test_the_shards_of_a_slave_share_its_cache_size(shards, megabytes):
    limits = read_limits({"cache.size": f"{megabytes}MB"})
    share = memory_share(CACHES_BYTES // FULL_CACHE_SHARDS, limits.cache_sharers(shards))
    assert share == megabytes * 10**6 // max(shards, FULL_CACHE_SHARDS)
