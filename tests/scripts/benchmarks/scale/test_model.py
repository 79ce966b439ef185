"""The model, with costs for which the answer is known."""

from __future__ import annotations

import pytest
from benchmarks.results import Results
from benchmarks.scale import model
from benchmarks.scale.command import check_model
from benchmarks.scale.costs import EpochCosts, MeasuredCosts, PerEpoch, TransferCosts
from benchmarks.scale.measuring import line
from benchmarks.scale.model import AssumedWorld, Prediction, TokenUse, predict
from benchmarks.scale.spread import Flood

from quarkparsec.limits import BLOCK_TIME_MS, SHARDS_MAX

MS = 0.001


@pytest.fixture(autouse=True)
def _without_chance(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(model, "JITTER", 0)
    monkeypatch.setattr(model, "EPOCHS", 1)


def predicted(
    use: TokenUse,
    master: float = 0,
    gateway: float = 0,
    exchange: float = 0,
    stragglers: float = 0,
) -> dict[int, Prediction]:
    near, far = TransferCosts(50_000, gateway, MS, 0), TransferCosts(50_000, gateway, MS, MS)
    unspread = TransferCosts(50_000, gateway, 0, MS)
    epoch = EpochCosts(PerEpoch(0, master), PerEpoch(0, 0), 0, 0, 0, exchange)
    return predict(
        use,
        MeasuredCosts(epoch, near, far, far, near, unspread, near),
        AssumedWorld(0, 0, stragglers),
    )


def test_free_epochs_scale_until_the_shards_run_out() -> None:
    results = predicted(TokenUse.PER_SHARD)
    assert (round(results[1].per_s), results[1].limit) == (4_000, "slaves")
    assert (round(results[128].per_s), results[128].limit) == (SHARDS_MAX * 1_000, "256 shards")
    assert results[128].epoch_s == pytest.approx(BLOCK_TIME_MS * MS)


def test_one_solidity_token_has_the_speed_of_one_slave() -> None:
    assert {round(each.per_s) for each in predicted(TokenUse.SOLIDITY).values()} == {1_000}


def test_a_spread_token_grows_until_its_messages_fill_the_lane() -> None:
    assert round(predicted(TokenUse.SPREAD)[128].per_s) == SHARDS_MAX * 1_000
    rates = [each.per_s for each in predicted(TokenUse.SPREAD, exchange=MS).values()]
    assert rates[0] < rates[2] < rates[-1] < 0.2 * SHARDS_MAX * 1_000


def test_an_expensive_master_or_gateway_is_the_limit() -> None:
    assert predicted(TokenUse.PER_SHARD, master=10 * MS)[128].limit == "master"
    alone = predicted(TokenUse.PER_SHARD, gateway=10 * MS)[1]
    assert (round(alone.per_s), alone.limit) == (300, "gateways")


def test_all_shards_wait_for_a_straggler() -> None:
    assert round(predicted(TokenUse.PER_SHARD, stragglers=10)[128].per_s) == SHARDS_MAX * 500


def test_the_lua_token_pays_for_messages_between_all_shards() -> None:
    lua, own = (predicted(use, exchange=MS)[128] for use in (TokenUse.LUA, TokenUse.PER_SHARD))
    assert lua.per_s < 0.7 * own.per_s


def test_a_difference_below_the_noise_counts_as_the_noise() -> None:
    assert line(with_few=10, with_many=9, noise=2, shards=6) == PerEpoch(9, 0.5)
    assert line(with_few=10, with_many=22, noise=2, shards=6) == PerEpoch(4, 3)


@pytest.mark.parametrize(("spread_us", "misses"), [(1_000, 0), (8_000, 1)])
def test_the_model_must_agree_with_the_measurement_on_the_faster_token(
    spread_us: float, misses: int
) -> None:
    each, unspread = TransferCosts(50_000, 0, MS, 0), TransferCosts(50_000, 0, 0, MS)
    epoch = EpochCosts(PerEpoch(0, 0), PerEpoch(0, 0), 0, 0, 0, 0)
    costs = MeasuredCosts(epoch, each, each, each, each, unspread, each)
    floods = {"unspread": [Flood(1_000, 1)], "spread": [Flood(spread_us, 0.25)]}
    results = Results()
    check_model(results, floods, [costs], AssumedWorld(0, 0, 0))
    assert [row[2] for row in results.tables[0].rows] == ["1,000", "4,000"]
    assert len(results.misses) == misses
